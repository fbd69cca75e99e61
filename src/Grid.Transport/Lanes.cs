using System.Numerics;

namespace Grid.Transport;

/// <summary>Divides a silo's shards among its lanes. Each lane has its own socket loop, connections and replication queues.</summary>
/// <remarks>
/// Lanes only keep threads apart. A shard has its own lock, so a request that arrives on another lane is executed there, with the same
/// result. Silos and clients therefore need not agree on the number.
/// </remarks>
/// <param name="Count">The number of lanes.</param>
public sealed record Lanes(int Count)
{
    /// <summary>The maximum number of lanes.</summary>
    public const int MaxCount = 64;

    /// <summary>Each lane multiplies the connections, and divides the writes that can share a message.</summary>
    private const int MaxDefaultCount = 8;

    /// <summary>A single lane.</summary>
    public static Lanes One { get; } = new(1);

    /// <summary>Returns the default for a number of CPUs. Half of them remain for the journal, the syncs and the application.</summary>
    /// <remarks>With powers of two, the shards of one lane also share a lane on every silo that has fewer.</remarks>
    public static Lanes ForCpus(int cpus) => new(1 << BitOperations.Log2((uint)Math.Clamp(cpus / 2, 1, MaxDefaultCount)));

    /// <summary>Returns the lane of a shard. For a lane of another silo, it returns the corresponding lane of this one.</summary>
    public int Of(int shard) => (int)((uint)shard % (uint)Count);
}
