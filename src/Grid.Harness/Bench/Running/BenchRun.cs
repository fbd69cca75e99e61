using System.CommandLine;

namespace Grid.Harness.Bench.Running;

/// <summary>One invocation of a benchmark.</summary>
/// <param name="Parsed">The command line.</param>
/// <param name="IsJson">Whether standard output is reserved for the JSON result.</param>
/// <param name="Cancellation">Interrupts the run.</param>
internal sealed record BenchRun(ParseResult Parsed, bool IsJson, CancellationToken Cancellation)
{
    /// <summary>Prints a progress message, which is not part of the result.</summary>
    public Action<string> Progress { get; } = Console.Error.WriteLine;

    /// <summary>The output for results that are printed as they are measured.</summary>
    public TextWriter LiveOutput => IsJson ? Console.Error : Console.Out;

    public T Get<T>(Option<T> option) => Parsed.GetValue(option)!;

    public TimeSpan GetSeconds(Option<double> option) => TimeSpan.FromSeconds(Get(option));

    /// <summary>Returns null if the option was not given.</summary>
    public TimeSpan? GetSeconds(Option<double?> option) => Get(option) is { } seconds ? TimeSpan.FromSeconds(seconds) : null;
}
