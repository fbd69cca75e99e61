using Grid.Replication.Capacity;
using Grid.Storage;
using Grid.Storage.Eviction;

namespace Grid.Silo.Contracts;

/// <summary>The wire format of <see cref="UsageReport"/>.</summary>
[GenerateSerializer, Immutable, Alias("Grid.UsageMessage")]
internal sealed record UsageMessage(
    [property: Id(0)] string Silo,
    [property: Id(1)] long Sequence,
    [property: Id(2)] long UsedBytes,
    [property: Id(3)] long LimitBytes,
    [property: Id(4)] int Pressure,
    [property: Id(5)] UsageOfShard[] Shards,
    [property: Id(6)] UsageOfKeyspace[] Totals)
{
    public static UsageMessage From(UsageReport report) => new(
        report.Silo,
        report.Sequence,
        report.Memory.UsedBytes,
        report.Memory.LimitBytes,
        (int)report.Memory.Pressure,
        [.. report.Shards.Select(static shard =>
            new UsageOfShard(shard.Shard, shard.Epoch, shard.Silos, [.. shard.Keyspaces.Select(UsageOfKeyspace.From)]))],
        [.. report.Totals.Select(static total => new UsageOfKeyspace(total.Key, total.Value.Entries, total.Value.Bytes))]);

    public UsageReport ToReport() => new(
        Silo,
        Sequence,
        new MemoryUsage(UsedBytes, LimitBytes, (MemoryPressure)Pressure),
        [.. Shards.Select(static shard =>
            new ShardReport(shard.Shard, shard.Epoch, shard.Silos, [.. shard.Keyspaces.Select(static one => one.ToUsage())]))],
        Totals.ToDictionary(static total => total.Keyspace, static total => total.ToUsage().Used));
}

/// <summary>The wire format of <see cref="ShardReport"/>.</summary>
[GenerateSerializer, Immutable, Alias("Grid.UsageOfShard")]
internal readonly record struct UsageOfShard(
    [property: Id(0)] int Shard,
    [property: Id(1)] long Epoch,
    [property: Id(2)] string[] Silos,
    [property: Id(3)] UsageOfKeyspace[] Keyspaces);

/// <summary>The wire format of <see cref="KeyspaceUsage"/>. A keyspace's total has only the first three fields.</summary>
[GenerateSerializer, Immutable, Alias("Grid.UsageOfKeyspace")]
internal readonly record struct UsageOfKeyspace(
    [property: Id(0)] string Keyspace,
    [property: Id(1)] long Entries,
    [property: Id(2)] long Bytes,
    [property: Id(3)] int Policy = 0,
    [property: Id(4)] long? NomineeScore = null,
    [property: Id(5)] long NomineeLastUse = 0,
    [property: Id(6)] long Writes = 0)
{
    public static UsageOfKeyspace From(KeyspaceUsage usage) => new(
        usage.Keyspace, usage.Used.Entries, usage.Used.Bytes, (int)usage.Policy, usage.Nominee?.Score, usage.Nominee?.LastUse ?? 0, usage.Writes);

    public KeyspaceUsage ToUsage() => new(
        Keyspace,
        (EvictionPolicy)Policy,
        new Amount(Entries, Bytes),
        NomineeScore is { } score ? new VictimRank(score, NomineeLastUse) : null,
        Writes);
}
