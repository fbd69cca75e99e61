namespace Grid.Client.Contracts.Operator;

/// <summary>The hot keys, large keys and busy shards of some primaries. Each list starts with its highest amount.</summary>
[GenerateSerializer, Immutable, Alias("Grid.KeyActivity")]
internal sealed record KeyActivity(
    [property: Id(0)] HotKey[] HotKeys, [property: Id(1)] LargeKey[] LargeKeys, [property: Id(2)] BusyShard[] BusyShards)
{
    /// <summary>The maximum length of the lists.</summary>
    public const int MaxListed = 10;

    /// <summary>Merges the reports of copies or silos, adds up the uses of a shard's copies, and limits the lists.</summary>
    public static KeyActivity Merge(IEnumerable<KeyActivity?> reports)
    {
        KeyActivity[] all = [.. reports.OfType<KeyActivity>()];
        IEnumerable<HotKey> hot = all.SelectMany(static report => report.HotKeys)
            .GroupBy(static key => (key.Key, key.Shard))
            .Select(static same => same.First() with { UsesPerSecond = same.Sum(static key => key.UsesPerSecond) });
        IEnumerable<LargeKey> large = all.SelectMany(static report => report.LargeKeys).DistinctBy(static key => (key.Key, key.Shard));
        IEnumerable<BusyShard> busy = all.SelectMany(static report => report.BusyShards)
            .GroupBy(static shard => shard.Shard)
            .Select(static same => same.MaxBy(static copy => copy.UsesPerSecond)! with
            {
                UsesPerSecond = same.Sum(static copy => copy.UsesPerSecond),
            });
        return new KeyActivity(
            Highest(hot, static key => key.UsesPerSecond),
            Highest(large, static key => key.Bytes),
            Highest(busy, static shard => shard.UsesPerSecond));

        static T[] Highest<T>(IEnumerable<T> list, Func<T, long> amount) => [.. list.OrderByDescending(amount).Take(MaxListed)];
    }

    /// <summary>Returns the report without the names of the keys in the keyspaces that the viewer may not scan.</summary>
    public KeyActivity ShowingKeysOf(Func<string, bool> mayScan) => this with
    {
        HotKeys = [.. HotKeys.Select(hot => hot with { Key = hot.Key.ShownIf(mayScan) })],
        LargeKeys = [.. LargeKeys.Select(large => large with { Key = large.Key.ShownIf(mayScan) })],
    };
}

/// <summary>A key, and an estimate of its reads and writes in the last 10 to 20 s.</summary>
[GenerateSerializer, Immutable, Alias("Grid.HotKey")]
internal sealed record HotKey([property: Id(0)] ReportedKey Key, [property: Id(1)] int Shard, [property: Id(2)] long UsesPerSecond);

/// <summary>A key that a call has used, and the current size of its value.</summary>
[GenerateSerializer, Immutable, Alias("Grid.LargeKey")]
internal sealed record LargeKey([property: Id(0)] ReportedKey Key, [property: Id(1)] int Shard, [property: Id(2)] long Bytes);

/// <summary>A shard, the silo of its busiest copy, and an estimate of the reads and writes of its keys in the last 10 to 20 s.</summary>
[GenerateSerializer, Immutable, Alias("Grid.BusyShard")]
internal sealed record BusyShard([property: Id(0)] int Shard, [property: Id(1)] string Silo, [property: Id(2)] long UsesPerSecond);
