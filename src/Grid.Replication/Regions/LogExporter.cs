using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Storage;

namespace Grid.Replication.Regions;

/// <summary>The state of a primary that holds its lease.</summary>
/// <param name="Mark">The shard's lineage and branch.</param>
/// <param name="Epoch">The primary's epoch.</param>
/// <param name="Committed">The committed offset.</param>
/// <param name="NowMs">The Unix time.</param>
internal readonly record struct PrimaryState(long Mark, long Epoch, long Committed, long NowMs);

/// <summary>
/// Turns a primary's committed mutations into the steps that a follower in another cluster applies. It only reads the backlog and pins
/// nothing, so a follower cannot slow the primary or hold its memory.
/// </summary>
/// <remarks>Not thread-safe. The caller holds the copy's lock.</remarks>
/// <param name="isFollowed">Selects the keyspaces.</param>
internal sealed class LogExporter(Func<string, bool> isFollowed)
{
    /// <summary>The log bytes that one run examines, apart from its last mutation. It bounds the time under the lock.</summary>
    public int MaxRunBytes { get; init; } = 256 << 10;

    private readonly ReusableBuffer _steps = new();

    /// <summary>The changes of the ordinary mutations since the last step.</summary>
    private readonly ReusableBuffer _ordinary = new();
    private readonly ReusableBuffer _mutation = new();

    /// <summary>The UTF-8 name of each followed keyspace by ID, and null for any other.</summary>
    private readonly Dictionary<int, byte[]?> _names = [];
    private ShardStore _store = null!;
    private bool _isLost;

    /// <summary>Appends the run after a cursor, unless the primary cannot judge the cursor yet or is loading its mutations.</summary>
    public void Read(ShardCopy copy, in PrimaryState primary, in LogCursor cursor, PooledBuffer runs)
    {
        LogPosition after = LogPosition.Of(cursor.After);
        copy.IsExported = true;

        // Until its barrier is committed, a primary's committed offset can be lower than its predecessor's.
        if (copy.History.EpochAt(primary.Committed) != primary.Epoch)
            return;
        if (cursor.Mark == primary.Mark && after.Epoch == primary.Epoch && after.Offset > primary.Committed)
            return;
        copy.Log.Readers.NotePosition(primary.Committed);
        bool canResume = cursor.Mark == primary.Mark && copy.CanResume(after, primary.Committed);
        _isLost = !canResume || (cursor.Prepares.Length > 0 && !copy.Log.Reaches(EntryVersion.Offset(cursor.Prepares.Min())));
        if (!_isLost && !TryLoad(copy.Log, cursor))
            return;
        _store = copy.Store;
        ulong last = _isLost ? 0 : Export(copy.Log, cursor, primary.Committed);
        long end = EntryVersion.Offset(last);
        long completeAtMs = end == primary.Committed ? primary.NowMs : 0;
        ChangeRun run = _isLost
            ? ChangeRun.Lost(cursor)
            : new(cursor.Shard, cursor.After, last, completeAtMs, copy.Log.BytesFrom(end + 1), _steps.Buffer.Memory);
        run.Write(runs);
        _names.Clear();
        _steps.Clear();
    }

    private static bool TryLoad(MutationLog log, in LogCursor cursor)
    {
        long next = EntryVersion.Offset(cursor.After) + 1;
        bool isLoaded = !log.Holds(next) || log.TryLoad(next);
        foreach (ulong version in cursor.Prepares)
            isLoaded &= log.TryLoad(EntryVersion.Offset(version));
        return isLoaded;
    }

    private ulong Export(MutationLog log, in LogCursor cursor, long committed)
    {
        foreach (ulong version in cursor.Prepares)
            Export(Mutation.Read(log.Read(EntryVersion.Offset(version), bytesMax: 1).Bytes), version, before: 0);
        MutationCursor mutations = new(log, cursor.After, committed, MaxRunBytes);
        for (ulong before = cursor.After; mutations.TryRead(out Mutation mutation); before = mutations.Version)
            Export(mutation, mutations.Version, before);
        EndOrdinary(mutations.Version);
        return mutations.Version;
    }

    private void Export(in Mutation mutation, ulong version, ulong before)
    {
        if (mutation.Kind == MutationKind.Compound)
        {
            ExportCompound(mutation, version, before);
        }
        else if (KeyspaceRemoval.Is(mutation))
        {
            // If another keyspace has the ID now, the earlier mutations were exported under the wrong name.
            if (_store.Find(mutation.Keyspace) is { } current && _store.FormerNameOf(current.Id) is { } former)
                _isLost |= former != current.Name;
        }
        else if (mutation.Kind == MutationKind.Clear && NameOf(mutation.Keyspace) is { } cleared)
        {
            EndOrdinary(before);
            ChangeStep.Write(_steps.Buffer, ChangeStepKind.Clear, version, cleared);
        }
        else if (mutation.Kind is MutationKind.Set or MutationKind.Delete or MutationKind.Expire && NameOf(mutation.Keyspace) is { } name)
        {
            KeyChangeKind kind = mutation.Kind switch
            {
                MutationKind.Set => KeyChangeKind.Set,
                MutationKind.Delete => KeyChangeKind.Delete,
                _ => KeyChangeKind.Expire,
            };
            KeyChange change = new() { Kind = kind, Key = mutation.Key, ExpiryUnixMs = mutation.ExpiryUnixMs, Body = mutation.Value };
            new NamedChange(name, change).Write(_ordinary.Buffer);
        }
    }

    private void ExportCompound(in Mutation mutation, ulong version, ulong before)
    {
        ChangeStepKind kind = ChangeStepKind.Changes;
        TransactionId id = default;
        ReadOnlySpan<byte> record = default;
        for (SpanReader changes = new(mutation.Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            if (KindOf(change, out TransactionId found) is not ChangeStepKind.Changes and var step)
            {
                kind = step;
                id = found;
                record = change.Body;
            }
        }

        if (kind == ChangeStepKind.Changes)
        {
            // The follower cannot repeat a move of keys between shards, even one that was undone later.
            int translated = _ordinary.Buffer.Length;
            Translate(mutation.Changes, _ordinary.Buffer);
            _isLost |= _ordinary.Buffer.Length > translated && RelocationMarker.IsIn(mutation, _store);
            return;
        }

        // The follower waits for a participant only if it has seen its prepare, so one without followed changes needs no step.
        Translate(kind == ChangeStepKind.Prepare ? PrepareRecord.Read(record).Changes : mutation.Changes, _mutation.Buffer);
        if (kind != ChangeStepKind.Prepare || _mutation.Buffer.Length > 0)
        {
            EndOrdinary(before);
            ChangeStep.Write(_steps.Buffer, kind, version, _mutation.Buffer.Span, id, record);
        }

        _mutation.Clear();
    }

    /// <summary>Returns the step of a transaction that a change records, or <see cref="ChangeStepKind.Changes"/>.</summary>
    private ChangeStepKind KindOf(in KeyChange change, out TransactionId id) => TransactionStep.KindOf(change, out id) switch
    {
        TransactionStepKind.None => ChangeStepKind.Changes,
        _ when AnyNameOf(change.Keyspace) != StagingKeyspace.Name => ChangeStepKind.Changes,
        TransactionStepKind.Prepare => ChangeStepKind.Prepare,
        TransactionStepKind.Decision => ChangeStepKind.Decision,
        _ => ChangeStepKind.Resolution,
    };

    private void Translate(ReadOnlySpan<byte> encoded, PooledBuffer named)
    {
        for (SpanReader changes = new(encoded); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            byte[]? name = NameOf(change.Keyspace);
            if (change.Kind is KeyChangeKind.MoveFrom or KeyChangeKind.CopyFrom)
                TranslateMove(name, change, KeyChange.Read(ref changes), named);
            else if (name is not null && change.Kind != KeyChangeKind.Events)
                new NamedChange(name, change).Write(named);
        }
    }

    private void TranslateMove(byte[]? fromName, in KeyChange moveFrom, in KeyChange moveTo, PooledBuffer named)
    {
        byte[]? toName = NameOf(moveTo.Keyspace);
        if (fromName is null || moveFrom.Kind == KeyChangeKind.CopyFrom || moveTo.Kind == KeyChangeKind.MoveStringTo)
        {
            // The log does not have the value. The follower either lacks it, or may be unable to repeat the change.
            _isLost |= toName is not null;
            return;
        }

        new NamedChange(fromName, toName is null ? moveFrom with { Kind = KeyChangeKind.Delete } : moveFrom).Write(named);
        if (toName is not null)
            new NamedChange(toName, moveTo).Write(named);
    }

    private void EndOrdinary(ulong version)
    {
        if (_ordinary.Buffer.Length > 0)
            ChangeStep.Write(_steps.Buffer, ChangeStepKind.Changes, version, _ordinary.Buffer.Span);
        _ordinary.Clear();
    }

    private byte[]? NameOf(int keyspace)
    {
        if (_names.TryGetValue(keyspace, out byte[]? known))
            return known;
        string? name = AnyNameOf(keyspace);
        _isLost |= name is null;
        return _names[keyspace] = name is not (null or StagingKeyspace.Name) && isFollowed(name) ? Encoding.UTF8.GetBytes(name) : null;
    }

    private string? AnyNameOf(int keyspace) => _store.Find(keyspace)?.Name ?? _store.FormerNameOf(keyspace);
}
