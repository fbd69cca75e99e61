using System.Diagnostics;
using System.Reflection;
using System.Runtime.Loader;
using System.Text;
using Grid.Client;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Serialization;

/// <summary>Tests a second copy of Grid.Client.Core whose reflection is turned off, as the trimmer does.</summary>
public sealed class TrimmedProgramTests
{
    private const string OwnProcessVariable = "GRID_TRIMMED_PROCESS";

    /// <summary>Runs in a process of its own, because Orleans would find the second copy of this assembly in later tests.</summary>
    [Fact]
    public async Task Without_reflection_a_value_has_the_same_bytes_or_is_refused()
    {
        if (Environment.GetEnvironmentVariable(OwnProcessVariable) is not null)
        {
            RunScenarios();
            return;
        }

        string[] arguments = ["-noLogo", "-noColor", "-class", typeof(TrimmedProgramTests).FullName!];
        ProcessStartInfo start = new(Path.Combine(AppContext.BaseDirectory, "Grid.Tests"), arguments)
        {
            RedirectStandardOutput = true,
            Environment = { [OwnProcessVariable] = "1" },
        };
        using Process process = Process.Start(start)!;
        string output = await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.True(process.ExitCode == 0 && output.Contains("Total: 1,", StringComparison.Ordinal), output);
    }

    private static void RunScenarios()
    {
        string[] golden = File.ReadAllLines(Path.Combine(Page.Root, "tests", "Grid.Tests", "Serialization", "golden-shared-1.txt"));
        string order = Encoding.UTF8.GetString(Sample.Of(TrimmedScenarios.CreateOrder()).Write(GoldenBytesTests.WithOrleans, Role.Value));

        // The first copy reads the switch only once, so it keeps its reflection.
        Assert.True(ReflectionSupport.IsEnabled);
        AppContext.SetSwitch(ReflectionSupport.Switch, isEnabled: false);
        AssemblyLoadContext copies = new(nameof(TrimmedProgramTests));
        copies.LoadFromAssemblyPath(typeof(IGrid).Assembly.Location);
        Assembly tests = copies.LoadFromAssemblyPath(typeof(TrimmedScenarios).Assembly.Location);
        MethodInfo run = tests.GetType(typeof(TrimmedScenarios).FullName!)!.GetMethod(nameof(TrimmedScenarios.FindFailures))!;
        string[] failures = (string[])run.Invoke(null, [golden, order])!;
        Assert.True(failures.Length == 0, string.Join('\n', failures));
    }
}
