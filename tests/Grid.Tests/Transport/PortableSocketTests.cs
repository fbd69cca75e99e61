using System.Diagnostics;
using Grid.Transport.Sockets;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Repeats the transport's tests in a process that uses the socket code of Windows and macOS.</summary>
public sealed class PortableSocketTests
{
    [Fact]
    public async Task The_tests_of_the_transport_pass_without_epoll()
    {
        const string Variable = "GRID_PORTABLE_SOCKETS";
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Other systems always use that code.");
        if (Environment.GetEnvironmentVariable(Variable) == "1")
        {
            Assert.False(Epoll.IsSupported);
            return;
        }

        ProcessStartInfo start = new(Path.Combine(AppContext.BaseDirectory, "Grid.Tests"), ["-namespace", GetType().Namespace!])
        {
            RedirectStandardOutput = true,
            Environment = { [Variable] = "1" },
        };
        CancellationToken token = TestContext.Current.CancellationToken;
        using Process tests = Process.Start(start)!;
        try
        {
            string output = await tests.StandardOutput.ReadToEndAsync(token).WaitAsync(TimeSpan.FromMinutes(5), token);
            await tests.WaitForExitAsync(token);
            Assert.True(tests.ExitCode == 0, output);
            Assert.Matches(@"Total: \d\d", output);
        }
        finally
        {
            tests.Kill();
        }
    }
}
