using System.Text.RegularExpressions;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Pastes the commands of the README and the tutorial into bash, interactive zsh and PowerShell.</summary>
[Collection(FewProcesses.Name)]
public sealed partial class ReadmeShellTests : IDisposable
{
    private const string Built = "src/Grid.Server/bin/Release/net11.0/grid";

    private readonly TemporaryDirectory _home = new();

    public static TheoryData<string> Shells => ["bash", "zsh", "pwsh"];

    private static string[] Pages => ["README.md", "src/docs/getting-started/shop.md"];

    private static string[] Commands =>
    [
        .. Pages.SelectMany(static page => File.ReadLines(Path.Combine(ConfigurationPagesTests.Root(), page)))
            .Where(static line => CommandLine().IsMatch(line))
            .Select(static line => line.Trim()),
    ];

    private static string PowerShell =>
        Path.Combine(ConfigurationPagesTests.Root(), "artifacts", "powershell", "pwsh") is var path && File.Exists(path)
            ? path
            : Tool.Need("pwsh");

    /// <summary>The name has a space, as the folders of many users do.</summary>
    private string Clone => _home.Sub("my clone");

    public void Dispose() => _home.Dispose();

    /// <summary>The programs only record their arguments here. Other tests run the builds, packages and installations.</summary>
    [Theory]
    [MemberData(nameof(Shells))]
    public async Task Every_program_receives_the_printed_arguments(string shell)
    {
        string shop = _home.Sub("shop");
        string[][] calls = [.. Commands.Select(WordsOf).Where(static words => words[0] != "echo")];
        Assert.Contains(calls, static words => words.Contains("tests/Grid.TestRunner"));
        foreach (string program in calls.Select(static words => words[0]).Distinct())
            Install(program, """IFS='|'; printf '%s\n' "$*" >> calls""");

        await using ChildProcess terminal = Paste(shell, Commands);
        Assert.True(await terminal.ExitAsync(Until.Limit) == 0, terminal.Errors);

        Assert.Equal(calls.Select(static words => string.Join('|', words[1..])), File.ReadLines(Path.Combine(Clone, "calls")));
        Assert.Equal(["<configuration />"], File.ReadLines(Path.Combine(shop, "nuget.config")));
    }

    [Theory]
    [MemberData(nameof(Shells))]
    public async Task The_first_commands_start_a_silo_and_store_a_value(string shell)
    {
        int[] ports = Ports.Free(2);
        string own = $"--silo-port {ports[0]} --first 127.0.0.1:{ports[0]} --gateway-port {ports[1]} --http-port 0";
        Install("dotnet", $"""while [ "$1" != -- ]; do shift; done; shift; exec '{GridBinary.Path}' "$@" {own}""");
        Install(Built, $"""exec '{GridBinary.Path}' "$@" --gateway 127.0.0.1:{ports[1]} --timeout 60""");

        await using ChildProcess first = Paste(shell, Commands[..1]);
        first.EndsChildren = true;
        await Until.AnswersAsync(
            "the silo is ready",
            () => Task.FromResult(first.Output.Contains(" is up", StringComparison.Ordinal)),
            () => first.Output + first.Errors);
        await using ChildProcess second = Paste(shell, Commands[1..3]);

        Assert.True(await second.ExitAsync(Until.Limit) == 0, second.Errors);
        Assert.Contains("world", second.Output, StringComparison.Ordinal);
    }

    /// <summary>Matches an indented line that is neither output nor C#.</summary>
    [GeneratedRegex("^    [a-z].*[^;]$")]
    private static partial Regex CommandLine();

    [GeneratedRegex("""'(?<word>[^']*)'|"(?<word>[^"]*)"|(?<word>\S+)""")]
    private static partial Regex Word();

    private string[] WordsOf(string line) =>
        [.. Word().Matches(line).Select(match => match.Groups["word"].Value.Replace("$PWD", Clone, StringComparison.Ordinal))];

    private void Install(string program, string script)
    {
        string path = Path.Combine(program.Contains('/', StringComparison.Ordinal) ? Clone : _home.Sub("bin"), program);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, $"#!/bin/sh\n{script}\n");
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    private ChildProcess Paste(string shell, string[] lines)
    {
        string input = Path.Combine(_home.Sub("input"), Path.GetRandomFileName());
        string bin = _home.Sub("bin");

        // PowerShell itself starts through the real dotnet.
        File.WriteAllLines(input, [shell == "pwsh" ? $"$env:PATH = '{bin}:' + $env:PATH" : $"PATH='{bin}':$PATH", .. lines]);
        string[] command = shell switch
        {
            "zsh" => [Tool.Need("zsh"), "-f", "-i", "+m", "+Z"],
            "pwsh" => [PowerShell, "-NoProfile", "-Command", "-"],
            _ => ["bash"],
        };
        Dictionary<string, string> variables = new(GridBinary.Runtime)
        {
            ["POWERSHELL_TELEMETRY_OPTOUT"] = "1",
            ["POWERSHELL_UPDATECHECK"] = "Off",

            // PowerShell 7.6 is built for an earlier runtime.
            ["DOTNET_ROLL_FORWARD"] = "Major",
        };
        return ChildProcess.Start("sh", ["-c", """exec "$@" < "$0" """, input, .. command], Clone, variables);
    }
}
