using Grid.Following.Links;
using Grid.Formats.Queries;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>A key with its entry in each cluster, or null where it is missing.</summary>
internal readonly record struct PrintPair(byte[] Key, EntryPrint? Source, EntryPrint? Follower);

/// <summary>Verifies a link to another Grid by the digests of hash ranges.</summary>
/// <remarks>
/// It reads the follower and then the source. If they differ, it waits until the follower has passed that state of the source, and reads
/// both again. A key counts as different only if it has changed on neither side.
/// </remarks>
internal sealed class RegionVerifier(RegionPair pair, ChangeStream stream, TimeProvider time) : LinkVerifier<PrintPair>(pausesMs: [0], time)
{
    private const int ShardsAtATime = 8;

    private readonly ulong _salt = (ulong)Random.Shared.NextInt64();

    /// <summary>Every key that the link is about to apply would be reported.</summary>
    protected override bool ReportsChangingKeys => false;

    protected override async Task CompareAsync(CancellationToken cancellation)
    {
        await stream.WaitAsync(new ulong[pair.Target.ShardCount], cancellation);
        RegionDescription source = await pair.DescribeSourceAsync(cancellation);
        RegionDescription own = await pair.Local.DescribeAsync(pair.Link, cancellation);
        ParallelOptions options = new() { MaxDegreeOfParallelism = ShardsAtATime, CancellationToken = cancellation };
        await Parallel.ForEachAsync(source.Heads, options, async (head, token) =>
        {
            using ShardReader theirs = pair.Source.ReaderOf(head), ours = pair.Local.ReaderOf(own.Heads[head.Shard]);
            (OpenedSnapshot left, OpenedSnapshot right) = await OpenAsync(theirs, ours, token);
            CountCompared(left.Entries.Sum());
            foreach ((string keyspace, long entries) in pair.Keyspaces.Zip(left.Entries.Zip(right.Entries, Math.Max)))
            {
                foreach (RangePage page in entries == 0 ? [] : RangePage.Cover(keyspace, entries))
                    await ComparePageAsync(head.Shard, page, theirs, ours, token);
            }
        });
    }

    protected override byte[] KeyOf(PrintPair prints) => prints.Key;

    protected override string? Describe(PrintPair prints) => prints switch
    {
        { Source: null } => "exists only here",
        { Follower: null } => "is missing here",
        _ => prints.Source?.Fingerprint == prints.Follower?.Fingerprint ? null : "differs",
    };

    protected override bool HasChanged(PrintPair earlier, PrintPair later) =>
        earlier.Source?.Version != later.Source?.Version || earlier.Follower?.Version != later.Follower?.Version;

    private static async Task<List<PrintPair>> ListAsync(
        RangePage page, bool[] selected, ShardReader theirs, ShardReader ours, CancellationToken cancellation)
    {
        EntryPrint[][] lists =
            await Task.WhenAll(theirs.ListAsync(page, selected, cancellation), ours.ListAsync(page, selected, cancellation));
        Dictionary<byte[], PrintPair> byKey = new(ByteOrder.Instance);
        foreach (EntryPrint entry in lists[0])
            byKey[entry.Key] = new PrintPair(entry.Key, entry, Follower: null);
        foreach (EntryPrint entry in lists[1])
            byKey[entry.Key] = new PrintPair(entry.Key, byKey.GetValueOrDefault(entry.Key).Source, entry);
        return [.. byKey.Values];
    }

    private async Task<(OpenedSnapshot Source, OpenedSnapshot Follower)> OpenAsync(
        ShardReader theirs, ShardReader ours, CancellationToken cancellation)
    {
        OpenedSnapshot follower = await ours.OpenAsync(pair.Keyspaces, _salt, cancellation);
        return (await theirs.OpenAsync(pair.Keyspaces, _salt, cancellation), follower);
    }

    private async Task ComparePageAsync(int shard, RangePage page, ShardReader theirs, ShardReader ours, CancellationToken cancellation)
    {
        ulong[] versions = new ulong[pair.Target.ShardCount];
        versions[shard] = (await OpenAsync(theirs, ours, cancellation)).Source.Version;
        bool[] selected = await ShardReader.CompareAsync(theirs, ours, page, cancellation);
        if (selected.Contains(true))
            await SettleAsync(page.Keyspace, await ListAsync(page, selected, theirs, ours, cancellation), RereadAsync, cancellation);

        async Task<List<PrintPair>> RereadAsync(byte[][] keys)
        {
            await stream.WaitAsync(versions, cancellation);
            await OpenAsync(theirs, ours, cancellation);
            return await ListAsync(page, selected, theirs, ours, cancellation);
        }
    }
}
