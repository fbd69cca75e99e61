using System.IO.Hashing;
using System.Text;
using Grid.Client.Commands;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>
/// Makes one shard of the follower equal to a snapshot of the source's, in place. Only the differences are sent, which for an empty
/// shard is everything.
/// </summary>
internal sealed class ShardSync(RegionPair pair, ShardWriter writer, ShardHead source, ShardHead local) : IDisposable
{
    /// <summary>The size of the changes in one mutation, which keeps the shard responsive for other keyspaces.</summary>
    private const int BatchBytes = 256 << 10;
    private const int MaxBytesInFlight = 1 << 20;

    private readonly LoadWindow<Task> _inFlight = new(static call => new ValueTask(call));
    private readonly ShardReader _theirs = pair.Source.ReaderOf(source);
    private readonly ShardReader _ours = pair.Local.ReaderOf(local);
    private readonly ulong _salt = (ulong)Random.Shared.NextInt64();

    /// <inheritdoc cref="ShardReader.ReceivedBytes"/>
    public long ReceivedBytes => _theirs.ReceivedBytes;

    /// <summary>Returns the position of the snapshot, which is stored.</summary>
    public async Task<SourcePosition> RunAsync(CancellationToken cancellation)
    {
        OpenedSnapshot snapshot = await _theirs.OpenAsync(pair.Keyspaces, _salt, cancellation);
        if (snapshot.Mark != source.Mark)
            throw new InvalidOperationException($"Shard {source.Shard} of the source has restarted.");
        await writer.InvalidateAsync(source.Shard, cancellation);
        long[] ownEntries = (await _ours.OpenAsync(pair.Keyspaces, _salt, cancellation)).Entries;
        for (int i = 0; i < ownEntries.Length; i++)
        {
            long entries = Math.Max(snapshot.Entries[i], ownEntries[i]);
            foreach (RangePage page in entries == 0 ? [] : RangePage.Cover(pair.Keyspaces[i], entries))
            {
                await (ownEntries[i] == 0
                    ? ReceiveAsync(page, [.. Enumerable.Repeat(true, page.Count)], [], cancellation)
                    : RepairAsync(page, cancellation));
            }
        }

        SourcePosition position = new(snapshot.Mark, snapshot.Version, snapshot.AtMs, []);
        await writer.StoreAsync(source.Shard, position, cancellation);
        return position;
    }

    public void Dispose()
    {
        _theirs.Dispose();
        _ours.Dispose();
    }

    private async Task RepairAsync(RangePage page, CancellationToken cancellation)
    {
        // A new snapshot for each page, because a snapshot preserves every entry that the earlier pages have replaced.
        await _ours.OpenAsync([], _salt, cancellation);
        bool[] different = await ShardReader.CompareAsync(_theirs, _ours, page, cancellation);
        if (different.Contains(true))
            await ReceiveAsync(page, different, await _ours.ListAsync(page, different, cancellation), cancellation);
    }

    private async Task ReceiveAsync(RangePage page, bool[] selected, EntryPrint[] own, CancellationToken cancellation)
    {
        HashSet<ulong>? replaced = own.Length == 0 ? null : [];
        await foreach (ContentPiece piece in _theirs.ReceiveAsync(page, selected, [.. own.Select(static entry => entry.Fingerprint)], cancellation))
        {
            await ApplyAsync(piece.Changes, replaced, cancellation);
            HashSet<ulong> unknown = [.. piece.Unknown ?? []];
            if (unknown.Count == 0)
                continue;
            IEnumerable<EntryPrint> deleted = own.Where(entry => unknown.Contains(entry.Fingerprint) && !replaced!.Contains(HashOf(entry.Key)));
            await ApplyAsync(EncodeDeletes(page.Keyspace, deleted), null, cancellation);
        }

        await _inFlight.FlushAsync();
    }

    private static byte[] EncodeDeletes(string keyspace, IEnumerable<EntryPrint> entries)
    {
        (byte[] name, PooledBuffer buffer) = (Encoding.UTF8.GetBytes(keyspace), PooledBuffer.Rent(1024));
        foreach (EntryPrint entry in entries)
            new NamedChange(name, new KeyChange { Kind = KeyChangeKind.Delete, Key = entry.Key }).Write(buffer);
        byte[] changes = buffer.Span.ToArray();
        buffer.Release();
        return changes;
    }

    private ValueTask ApplyAsync(byte[] changes, HashSet<ulong>? keys, CancellationToken cancellation)
    {
        int start = 0;
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
        {
            NamedChange named = NamedChange.Read(ref reader);
            keys?.Add(HashOf(named.Change.Key));
            if (reader.Position - start < BatchBytes && reader.Remaining > 0)
                continue;
            ReadOnlyMemory<byte> batch = changes.AsMemory(start..reader.Position);
            _inFlight.Add(writer.FillAsync(source.Shard, batch, cancellation), batch.Length);
            start = reader.Position;
        }

        return _inFlight.DrainAsync(MaxBytesInFlight);
    }

    private ulong HashOf(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key, (long)_salt);
}
