using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Stores;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <content>Executes read operations.</content>
internal sealed partial class BatchExecutor
{
    private const int ScanEntriesMax = 10_000;
    private const int ScanBytesMax = 1 << 20;

    private void ExecuteRead(ref BatchRun run, PrimaryKeyspace? keyspace, BackedShard? backing, in Operation operation)
    {
        ulong hash = KeyHash.Compute(operation.Key);
        bool found = TryFind(ref run, keyspace, operation.Key, hash, out EntryView entry);
        keyspace?.Data.CountRead(found);
        if (keyspace is not null)
            _term.Copy.Sampler.Note(keyspace.Data.Name, operation.Key, hash, entry.Value.Length, run.Now.MonotonicMs);
        if (!found)
        {
            // No change tells a near cache when a row appears in the database.
            long expiryUnixMs = backing is null ? 0 : run.Now.UnixMs + backing.Settings.AbsenceMs;
            run.Answer(OperationStatus.NotFound, expiryUnixMs: expiryUnixMs, number: MarkForCache(run, keyspace, operation));
            return;
        }

        if (operation.Kind == OperationKind.Get && run.IsWrongType(entry.Type))
            return;
        if (operation.Kind == OperationKind.Get && !HasRoomFor(run.Reply, entry.Value.Length))
        {
            run.Answer(OperationStatus.Overloaded);
            return;
        }

        keyspace!.Data.Touch(hash);
        new OperationResult
        {
            HasValue = operation.Kind == OperationKind.Get,
            Value = operation.Kind == OperationKind.Get ? entry.Value : default,
            Version = entry.Version,
            ExpiryUnixMs = run.Now.ToWall(entry.ExpiryUnixMs),

            // A hash can end with the expiry of its last field, which the result does not have.
            Number = entry.Type == EntryType.String ? MarkForCache(run, keyspace, operation) : 0,
        }.Write(run.Reply);
    }

    /// <inheritdoc cref="Caches.CacheLeases.OnRead"/>
    private long MarkForCache(in BatchRun run, PrimaryKeyspace? keyspace, in Operation read) => _term.Options.LeasedCaches is null
        ? 0
        : _term.Caches.OnRead(run.Header.Client, keyspace?.Data.Name ?? Encoding.UTF8.GetString(read.Keyspace), read, run.Now);

    /// <summary>
    /// Looks up an entry and records the offset that its presence or absence depends on. An expired entry is first deleted through the log.
    /// </summary>
    private bool TryFind(ref BatchRun run, PrimaryKeyspace? keyspace, ReadOnlySpan<byte> key, ulong hash, out EntryView entry)
    {
        entry = default;
        if (_term.Committed < _term.EpochStart)
            run.Observe(_term.EpochStart);
        if (keyspace is null)
            return false;
        switch (keyspace.Data.Lookup(key, hash, run.Now.UnixMs, out entry))
        {
            case EntryState.Live:
                run.Observe(EntryVersion.Offset(entry.Version));
                return true;
            case EntryState.Expired:
                run.FoundExpired(Entries.AppendExpired(keyspace, key, hash, run.Now));
                entry = default;
                return false;
            default:
                run.Observe(keyspace.AbsenceDependsOn(hash));
                return false;
        }
    }

    private void ExecuteScan(ref BatchRun run, PrimaryKeyspace? keyspace, in Operation operation)
    {
        run.Observe(_term.LogEnd);
        bool keysOnly = operation.Flags.HasFlag(OperationFlags.KeysOnly);
        int entries = Math.Clamp(operation.EntriesMax, 1, ScanEntriesMax);
        int bytes = Math.Clamp(operation.BytesMax, 1, ScanBytesMax);
        PooledBuffer page = PooledBuffer.Rent(4096);
        ScanPageWriter writer = new(page, keysOnly) { WithTypes = operation.Flags.HasFlag(OperationFlags.WithTypes) };
        if (keyspace is null)
        {
            writer.End(0, done: true);
        }
        else
        {
            ulong next = keyspace.Data.Scan(operation.Cursor, entries, bytes, run.Now.UnixMs, new ScanSink(writer, operation.Key.ToArray(), run.Now));
            writer.End(next, done: next == 0);
        }

        new OperationResult { HasValue = true, Value = page.Span }.Write(run.Reply);
        page.Release();
    }

    private void ExecuteStatistics(ref BatchRun run, PrimaryKeyspace? keyspace, BackedShard? backing)
    {
        run.Observe(_term.LogEnd);
        KeyspaceStatistics statistics = keyspace?.Data.Statistics ?? default;

        // A change of the routing needs an empty keyspace, and one with unsaved deletes is not.
        if (backing is not null && _term.Routing().IsFrozen(backing.Name))
            statistics = statistics with { Entries = Math.Max(statistics.Entries, backing.Unsaved.Count) };
        Span<byte> packed = stackalloc byte[KeyspaceCounts.Length];
        statistics.ToCounts().Write(packed);
        new OperationResult { HasValue = true, Value = packed }.Write(run.Reply);
    }

    private sealed class ScanSink(ScanPageWriter page, byte[] prefix, Instant now) : IEntrySink
    {
        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            if (key.StartsWith(prefix))
                page.Add(entry.Type.Visible(), key, entry.Value, entry.Version, now.ToWall(entry.ExpiryUnixMs));
        }
    }
}
