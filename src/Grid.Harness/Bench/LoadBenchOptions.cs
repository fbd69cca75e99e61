using Grid.Client;
using Grid.Client.Keyspaces;

namespace Grid.Harness.Bench;

/// <summary>The percentage of each operation. The sum must be 100.</summary>
/// <param name="Get">Reads of one key.</param>
/// <param name="Set">Writes of one key.</param>
/// <param name="CompareAndSet">Reads of one key, each followed by a write that is conditional on the version read.</param>
/// <param name="Increment">Increments of one counter.</param>
/// <param name="Delete">Deletes of one key.</param>
/// <param name="GetMany">Reads of many keys in one call.</param>
/// <param name="SetMany">Writes of many keys in one call.</param>
public sealed record LoadMix(int Get = 80, int Set = 20, int CompareAndSet = 0, int Increment = 0, int Delete = 0, int GetMany = 0, int SetMany = 0)
{
    internal int Sum => Get + Set + CompareAndSet + Increment + Delete + GetMany + SetMany;
}

/// <summary>The workload of a <see cref="LoadBench"/>.</summary>
public sealed record LoadBenchOptions
{
    /// <summary>The keyspace to use. Default: "bench".</summary>
    public string Keyspace { get; init; } = "bench";

    /// <summary>The operation mix. Default: 80% get, 20% set.</summary>
    public LoadMix Mix { get; init; } = new();

    /// <summary>The number of keys, which are chosen uniformly. From 1 to 1,000,000,000. Default: 1,000,000.</summary>
    public int Keys { get; init; } = 1_000_000;

    /// <summary>The minimum value size in bytes, up to 64 MiB. Default: 100.</summary>
    public int ValueBytesMin { get; init; } = 100;

    /// <summary>The maximum value size in bytes, from <see cref="ValueBytesMin"/> to 64 MiB. Default: 100.</summary>
    public int ValueBytesMax { get; init; } = 100;

    /// <summary>The number of calls in flight, from 1 to 65,536. Default: 256.</summary>
    public int Outstanding { get; init; } = 256;

    /// <summary>The number of keys per get-many or set-many, from 1 to 10,000. Default: 100.</summary>
    public int ManyKeys { get; init; } = 100;

    /// <summary>Whether a set-many draws each key at random, as a get-many does. By default, its keys are consecutive.</summary>
    internal bool ScattersKeys { get; init; }

    /// <summary>The lifetime of the entries that single sets write, or null if they do not expire.</summary>
    internal TimeSpan? Lifetime { get; init; }

    /// <summary>The duration of the measurement, from 100 ms to 1 day. Default: 10 s.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The duration of the warm-up, up to 1 hour. Default: 2 s.</summary>
    public TimeSpan WarmUp { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Whether to write all keys before the warm-up. Default: true.</summary>
    public bool Preload { get; init; } = true;

    /// <summary>The durability of writes, or null for the client's default.</summary>
    public Durability? Durability { get; init; }

    /// <summary>The read mode, or null for the client's default.</summary>
    public ReadMode? ReadMode { get; init; }

    /// <summary>The random seed for keys, sizes and operations. Default: 1.</summary>
    public int Seed { get; init; } = 1;

    /// <summary>Validates the options.</summary>
    /// <exception cref="ArgumentException">An option is out of range. The message names it.</exception>
    public void Validate()
    {
        if (Mix.Sum != 100 || Mix is { Get: < 0 } or { Set: < 0 } or { CompareAndSet: < 0 } or { Increment: < 0 } or { Delete: < 0 } or { GetMany: < 0 } or { SetMany: < 0 })
            throw new ArgumentException($"--mix: the percentages must sum to 100, but they sum to {Mix.Sum}.");
        InRange(Keys, 1, 1_000_000_000, "--keys");
        InRange(ValueBytesMin, 0, GridLimits.ValueBytesMax, "--size (minimum)");
        InRange(ValueBytesMax, ValueBytesMin, GridLimits.ValueBytesMax, "--size (maximum)");
        InRange(Outstanding, 1, 65_536, "--outstanding");
        InRange(ManyKeys, 1, 10_000, "--many");
        InRange(Duration.TotalSeconds, 0.1, TimeSpan.FromDays(1).TotalSeconds, "--seconds");
        InRange(WarmUp.TotalSeconds, 0, TimeSpan.FromHours(1).TotalSeconds, "--warm-up");
        Checks.KeyspaceName(Keyspace);
    }

    private static void InRange(double value, double min, double max, string name)
    {
        if (value < min || value > max)
            throw new ArgumentException($"{name} is {value}; it must be between {min:0.###} and {max:0.###}.");
    }
}

/// <summary>The progress of a run.</summary>
/// <param name="Phase">"preload", "warm-up" or "measure".</param>
/// <param name="Done">The completed fraction of the phase, from 0 to 1.</param>
/// <param name="OperationsPerSecond">The throughput since the last report.</param>
/// <param name="Errors">The number of failed calls in this phase.</param>
public readonly record struct LoadProgress(string Phase, double Done, double OperationsPerSecond, long Errors);

/// <summary>The result of a run. This is also the JSON output. Latencies are per call, in microseconds.</summary>
/// <param name="Seconds">The duration of the measurement.</param>
/// <param name="Calls">The number of successful calls.</param>
/// <param name="Operations">The number of operations. A get-many of 100 keys counts as 100, and a compare-and-set as 2.</param>
/// <param name="OperationsPerSecond">The throughput.</param>
/// <param name="P50Us">The median latency.</param>
/// <param name="P99Us">The p99 latency.</param>
/// <param name="P999Us">The p99.9 latency.</param>
/// <param name="MaxUs">The maximum latency.</param>
/// <param name="Misses">The number of reads that found no entry.</param>
/// <param name="ConditionsFailed">The number of compare-and-sets that conflicted with another write.</param>
/// <param name="Errors">The number of failed calls, by exception type.</param>
/// <param name="PreloadSeconds">The duration of the preload, or 0 if there was none.</param>
/// <param name="AllocatedBytesPerOperation">The bytes that this process allocated per operation.</param>
public sealed record LoadResult(
    double Seconds,
    long Calls,
    long Operations,
    double OperationsPerSecond,
    double P50Us,
    double P99Us,
    double P999Us,
    double MaxUs,
    long Misses,
    long ConditionsFailed,
    IReadOnlyDictionary<string, long> Errors,
    double PreloadSeconds,
    double AllocatedBytesPerOperation);
