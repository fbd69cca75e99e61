using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>Compares a follower with its source while both change.</summary>
/// <remarks>
/// It reads the follower and then the source. If they differ, it waits until the follower has passed that state of the source, and reads
/// both again. A key counts as different only if it has changed on neither side.
/// </remarks>
internal sealed class RegionVerifier(RegionPair pair, ChangeStream stream)
{
    private const int ShardsAtATime = 8;
    private const int MaxDetails = 100;

    private readonly Lock _lock = new();
    private readonly List<string> _details = [];
    private readonly ulong _salt = (ulong)Random.Shared.NextInt64();
    private long _compared;
    private long _different;

    public async Task<FollowComparison> RunAsync(CancellationToken cancellation)
    {
        await stream.WaitAsync(new ulong[pair.Target.ShardCount], cancellation);
        RegionDescription source = await pair.DescribeSourceAsync(cancellation);
        RegionDescription own = await pair.Local.DescribeAsync(pair.Link, cancellation);
        ParallelOptions options = new() { MaxDegreeOfParallelism = ShardsAtATime, CancellationToken = cancellation };
        await Parallel.ForEachAsync(source.Heads, options, async (head, token) =>
        {
            using ShardReader theirs = pair.Source.ReaderOf(head), ours = pair.Local.ReaderOf(own.Heads[head.Shard]);
            (OpenedSnapshot left, OpenedSnapshot right) = await OpenAsync(theirs, ours, token);
            Interlocked.Add(ref _compared, left.Entries.Sum());
            foreach ((string keyspace, long entries) in pair.Keyspaces.Zip(left.Entries.Zip(right.Entries, Math.Max)))
            {
                foreach (RangePage page in entries == 0 ? [] : RangePage.Cover(keyspace, entries))
                    await CompareAsync(head.Shard, page, theirs, ours, token);
            }
        });
        return new FollowComparison(_compared, _different, [.. _details]);
    }

    private static async Task<Dictionary<string, (EntryPrint? Source, EntryPrint? Follower)>> ListAsync(
        RangePage page, bool[] selected, ShardReader theirs, ShardReader ours, CancellationToken cancellation)
    {
        EntryPrint[][] lists = await Task.WhenAll(theirs.ListAsync(page, selected, cancellation), ours.ListAsync(page, selected, cancellation));
        Dictionary<string, (EntryPrint? Source, EntryPrint? Follower)> byKey = new(StringComparer.Ordinal);
        foreach (EntryPrint entry in lists[0])
            byKey[Encoding.Latin1.GetString(entry.Key)] = (entry, null);
        foreach (EntryPrint entry in lists[1])
            byKey[Encoding.Latin1.GetString(entry.Key)] = (byKey.GetValueOrDefault(Encoding.Latin1.GetString(entry.Key)).Source, entry);
        return byKey;
    }

    private async Task<(OpenedSnapshot Source, OpenedSnapshot Follower)> OpenAsync(
        ShardReader theirs, ShardReader ours, CancellationToken cancellation)
    {
        OpenedSnapshot follower = await ours.OpenAsync(pair.Keyspaces, _salt, cancellation);
        return (await theirs.OpenAsync(pair.Keyspaces, _salt, cancellation), follower);
    }

    private async Task CompareAsync(int shard, RangePage page, ShardReader theirs, ShardReader ours, CancellationToken cancellation)
    {
        ulong[] versions = new ulong[pair.Target.ShardCount];
        versions[shard] = (await OpenAsync(theirs, ours, cancellation)).Source.Version;
        bool[] selected = await ShardReader.CompareAsync(theirs, ours, page, cancellation);
        if (!selected.Contains(true))
            return;
        var first = await ListAsync(page, selected, theirs, ours, cancellation);
        await stream.WaitAsync(versions, cancellation);
        await OpenAsync(theirs, ours, cancellation);
        foreach ((string key, (EntryPrint? source, EntryPrint? follower)) in await ListAsync(page, selected, theirs, ours, cancellation))
        {
            (EntryPrint? Source, EntryPrint? Follower) before = first.GetValueOrDefault(key);
            bool isUnchanged = source?.Version == before.Source?.Version && follower?.Version == before.Follower?.Version;
            string difference = source is null ? "exists only here" : follower is null ? "is missing here" : "differs";
            if (isUnchanged && source?.Fingerprint != follower?.Fingerprint)
                Add(page.Keyspace, (source ?? follower)!.Value.Key, difference);
        }
    }

    private void Add(string keyspace, byte[] key, string difference)
    {
        lock (_lock)
        {
            if (_different++ < MaxDetails)
                _details.Add($"Key '{Encoding.UTF8.GetString(key, 0, Math.Min(key.Length, 200))}' of keyspace '{keyspace}' {difference}.");
        }
    }
}
