using Grid.Harness.Bench.Peers;

namespace Grid.Harness.Bench.Memory;

/// <summary>The options of <c>grid bench memory</c>.</summary>
internal sealed record MemoryOptions
{
    /// <summary>The types, in report order. Default: all.</summary>
    public IReadOnlyList<MemoryType> Types { get; init; } = MemoryType.All;

    /// <summary>The numbers of elements of a key, in report order.</summary>
    public IReadOnlyList<int> Sizes { get; init; } = [1, 10, 128, 1000, 1_000_000];

    /// <summary>The servers, in report order. Default: all that have a Redis port.</summary>
    public IReadOnlyList<Peer> Peers { get; init; } = [.. Peer.All.Where(static peer => peer.Setups.Contains(PeersSetup.Resp))];

    /// <summary>The approximate amount of data in each row, in MB. Grid gets four times as much. Default: 32.</summary>
    public int Megabytes { get; init; } = 32;

    /// <summary>The idle time before memory is read. Default: 35 s, in which a silo returns its free memory.</summary>
    public TimeSpan Settle { get; init; } = TimeSpan.FromSeconds(35);
}
