using System.Diagnostics;
using Grid.Testing;
using Xunit;

namespace Grid.Core.Tests.Formats.Oracles;

/// <summary>The exit code and output of a program.</summary>
internal sealed record ToolResult(int ExitCode, byte[] Output, string Errors);

/// <summary>Runs third-party programs that implement the same formats.</summary>
internal static class ExternalTool
{
    /// <summary>Runs a program to completion, with <paramref name="input"/> on its standard input.</summary>
    public static async Task<ToolResult> RunAsync(string name, byte[] input, params string[] arguments)
    {
        ProcessStartInfo start = new(Tool.Need(name), arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using Process process = Process.Start(start)!;
        CancellationToken ending = TestContext.Current.CancellationToken;
        try
        {
            using MemoryStream output = new();
            Task reading = process.StandardOutput.BaseStream.CopyToAsync(output, ending);
            Task<string> errors = process.StandardError.ReadToEndAsync(ending);
            await WriteAsync(process, input, ending);
            await Task.WhenAll(reading, errors);
            await process.WaitForExitAsync(ending);
            return new ToolResult(process.ExitCode, output.ToArray(), await errors);
        }
        finally
        {
            if (!process.HasExited)
                process.Kill();
        }
    }

    // A program may close its input early. Its exit code gives the reason.
    private static async Task WriteAsync(Process process, byte[] input, CancellationToken cancellation)
    {
        try
        {
            await process.StandardInput.BaseStream.WriteAsync(input, cancellation);
            process.StandardInput.Close();
        }
        catch (IOException)
        {
            Assert.True(input.Length > 0);
        }
    }
}
