using System.Collections.Concurrent;
using System.Text;

namespace Grid.Server.Installation.Programs;

/// <summary>Runs the operations of installer.sh as root on a host, through ssh.</summary>
/// <remarks>
/// The user's login shell parses the remote command, and may be tcsh or fish. So the command has only plain words and single-quoted text
/// without backslashes, exclamation marks or line breaks. The script itself travels as one line of the standard input.
/// </remarks>
/// <param name="runner">Runs ssh.</param>
/// <param name="askPassword">Prompts for a sudo password, or null if the input is not interactive.</param>
internal sealed class Installer(ProgramRunner runner, Func<string, string>? askPassword)
{
    private const int SudoRefused = 77;
    private const string LoadScript = """sh -c 'read -r line && script=$(echo $line | base64 -d) && eval "$script"' grid-installer""";
    private const string SudoWithPassword = "sudo -S -k -p ''";

    private static readonly string AsRoot =
        $"""sh -c '[ $(id -u) = 0 ] && exec "$@"; sudo -n sh -c : </dev/null || exit {SudoRefused}; exec sudo -n "$@"' sh""";

    private static readonly byte[] ScriptLine =
        Encoding.ASCII.GetBytes($"{Convert.ToBase64String(Encoding.UTF8.GetBytes(ReadScript()))}\n");

    private readonly ConcurrentDictionary<string, byte[]> _passwordLines = [];

    private static ReadOnlySpan<byte> ResultMarker => "--- grid ---\n"u8;

    /// <summary>Runs an operation.</summary>
    /// <param name="host">The host.</param>
    /// <param name="purpose">Completes the words "failed to".</param>
    /// <param name="operation">The operation and its arguments, none of which needs quoting.</param>
    /// <param name="archive">The files of the operation.</param>
    /// <exception cref="CommandException">The operation failed.</exception>
    public async Task<ProgramResult> RunAsync(string host, string purpose, string operation, ReadOnlyMemory<byte> archive = default)
    {
        ProgramResult result = await SendAsync();
        if (result.Code == SudoRefused)
        {
            await AuthenticateAsync(host, result.Errors.Trim());
            result = await SendAsync();
        }

        int marker = result.Expect($"{purpose} on {host}").Output.Span.IndexOf(ResultMarker);
        return marker >= 0
            ? result with { Output = result.Output[(marker + ResultMarker.Length)..] }
            : throw new CommandException(ExitCode.Failed, $"ssh did not run the installer on {host}:\n{result.Text}{result.Errors}");

        Task<ProgramResult> SendAsync() => _passwordLines.TryGetValue(host, out byte[]? password)
            ? SshAsync(host, $"{SudoWithPassword} {LoadScript} {operation}", password, ScriptLine, archive)
            : SshAsync(host, $"{AsRoot} {LoadScript} {operation}", ScriptLine, archive);
    }

    /// <summary>Tries a password on its own. After a wrong one, sudo would count the following input as further attempts.</summary>
    private async Task AuthenticateAsync(string host, string refusal)
    {
        if (refusal.Contains("must have a tty", StringComparison.Ordinal))
        {
            throw new CommandException(ExitCode.Failed,
                $"cannot become root on {host}: {refusal}\nLog in as root, or add 'Defaults:USER !requiretty' to its sudoers file.");
        }

        if (askPassword is null)
        {
            throw new CommandException(ExitCode.Failed,
                $"cannot become root on {host}: {refusal}\nLog in as root, allow sudo without a password, or run this in a terminal.");
        }

        byte[] line = Encoding.UTF8.GetBytes($"{askPassword($"Password for sudo on {host}: ")}\n");
        (await SshAsync(host, $"{SudoWithPassword} sh -c :", line)).Expect($"become root on {host}");
        _passwordLines[host] = line;
    }

    private Task<ProgramResult> SshAsync(string host, string command, params ReadOnlyMemory<byte>[] input) =>
        runner.RunAsync(new ProgramCall("ssh", "-T", "-oConnectTimeout=30", "-oServerAliveInterval=30", host, command) { Input = input });

    private static string ReadScript()
    {
        using StreamReader script = new(typeof(Installer).Assembly.GetManifestResourceStream("installer.sh")!);
        return script.ReadToEnd().ReplaceLineEndings("\n");
    }
}
