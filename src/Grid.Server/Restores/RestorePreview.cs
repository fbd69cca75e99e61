using System.Collections.Concurrent;
using System.IO.Hashing;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Collections;
using Grid.Server.Backups;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>The numbers of entries in one keyspace that a restore would add, replace, delete and leave as they are.</summary>
internal sealed record KeyspaceChanges(string Keyspace, long Added, long Replaced, long Deleted, long Unchanged);

/// <summary>Compares a backup's entries with the cluster's, for a dry run. Thread-safe.</summary>
/// <remarks>A collection that exists counts as replaced, because its items are not compared.</remarks>
internal sealed class RestorePreview(IGrid grid, RestorePlan plan, RestoreMode mode, CancellationToken cancellation) : IBackupHandler
{
    private const int MaxReadsInFlight = 256;

    private readonly ConcurrentQueue<Task> _reads = new();
    private readonly Dictionary<string, Tally> _tallies =
        plan.All.ToDictionary(static one => one.Name, one => new Tally(one, grid.GetKeyspace(one.Name)));

    private enum Match
    {
        Absent,
        Different,
        Equal,
    }

    public void OnString(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs) =>
        _reads.Enqueue(CountAsync(_tallies[keyspace], key.ToArray(), XxHash128.HashToUInt128(value, expiryUnixMs)));

    public void OnPiece(string keyspace, in CollectionPiece piece)
    {
        if (piece.IsFirst)
            _reads.Enqueue(CountAsync(_tallies[keyspace], piece.Key.ToArray(), digest: null));
    }

    public async ValueTask DrainAsync()
    {
        while (_reads.Count > MaxReadsInFlight && _reads.TryDequeue(out Task? oldest))
            await oldest;
    }

    public async Task<KeyspaceChanges[]> CompleteAsync()
    {
        await Task.WhenAll(_reads);
        return [.. _tallies.Values.Select(Summarize).OrderBy(static changes => changes.Keyspace, StringComparer.Ordinal)];
    }

    private KeyspaceChanges Summarize(Tally tally)
    {
        long present = tally.Target.Entries;
        long replaced = tally.Counts[(int)Match.Different];
        long deleted = mode == RestoreMode.Exact ? Math.Max(0, present - replaced - tally.Counts[(int)Match.Equal]) : 0;
        return new KeyspaceChanges(
            tally.Target.Name, tally.Counts[(int)Match.Absent], replaced, deleted, Math.Max(0, present - replaced - deleted));
    }

    private async Task CountAsync(Tally tally, byte[] key, UInt128? digest)
    {
        Match match = await RestoreRetry.RunAsync(_ => CompareAsync(tally, key, digest), cancellation);
        Interlocked.Increment(ref tally.Counts[(int)match]);
    }

    private async Task<Match> CompareAsync(Tally tally, byte[] key, UInt128? digest)
    {
        // A read would load a row from the backing store.
        if (tally.Target.HasBackingStore)
            return Match.Different;
        if (tally.Target.Entries == 0 || !await tally.Keyspace.ExistsAsync(key, default, cancellation))
            return Match.Absent;
        return mode == RestoreMode.Missing || (digest is not null && digest == await ReadDigestAsync(tally.Keyspace, key))
            ? Match.Equal
            : Match.Different;
    }

    private async Task<UInt128?> ReadDigestAsync(IKeyspace keyspace, byte[] key)
    {
        try
        {
            GridEntry<byte[]> entry = await keyspace.GetEntryAsync(key, default, cancellation);
            return XxHash128.HashToUInt128(entry.Value, entry.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0);
        }
        catch (GridWrongTypeException)
        {
            return null;
        }
    }

    private sealed record Tally(TargetKeyspace Target, IKeyspace Keyspace)
    {
        public long[] Counts { get; } = new long[Enum.GetValues<Match>().Length];
    }
}
