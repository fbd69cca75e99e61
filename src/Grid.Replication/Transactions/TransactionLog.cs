using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>What the session of a call's client records together with the decision.</summary>
internal readonly ref struct RecordedCall
{
    public PrimaryKeyspace? Keyspace { get; init; }

    public ulong RoutingHash { get; init; }

    public MutationOrigin Origin { get; init; }

    public long Result { get; init; }

    public ReadOnlySpan<byte> Reply { get; init; }
}

/// <summary>
/// Logs the steps of transactions. Each step is one compound mutation, and the records are entries of the staging keyspace, so journals,
/// snapshots and replicas carry them like any other data.
/// </summary>
/// <remarks>Each method returns the mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>. No limit rejects a step.</remarks>
internal sealed class TransactionLog(PrimaryTerm term, KeyspaceTable keyspaces, EntryWriter entries, MemoryLimits limits)
{
    /// <summary>The limit on a call's changes, with a margin for its keys that leaves the record below the limit on a value.</summary>
    private const int MaxPreparedBytes = Transaction.MaxWrittenBytes + (512 << 10);

    private readonly ReusableBuffer _changes = new();
    private readonly ReusableBuffer _record = new();
    private readonly ReusableBuffer _reads = new();

    /// <summary>The staging keyspace. It exists while a transaction has a record or is pinned.</summary>
    private PrimaryKeyspace Staging => keyspaces.Find(StagingKeyspace.Name)!;

    /// <summary>Logs a prepare record that also names the keys that <paramref name="transaction"/> only reads.</summary>
    /// <exception cref="CommandException">The record would be too large for an entry.</exception>
    public long Prepare(TransactionId id, in PrepareRecord record, Transaction transaction)
    {
        foreach (Entry entry in transaction.Entries)
        {
            if (entry.IsChanged)
                continue;
            _reads.Buffer.WriteText(entry.Keyspace);
            _reads.Buffer.WriteBytes(entry.Key);
        }

        bool fits = (long)_reads.Buffer.Length + record.Changes.Length <= MaxPreparedBytes;
        if (fits)
            (record with { Reads = _reads.Buffer.Span }).Write(_record.Buffer);
        _reads.Clear();
        if (!fits)
        {
            throw CommandException.Limit(
                $"a call on several shards can have at most {MaxPreparedBytes >> 20} MiB of keys and changes in each; split it");
        }

        AddChange(KeyChangeKind.Set, TransactionRecordKind.Prepare, id);
        return Append(default);
    }

    /// <summary>Applies the changes of a prepare record and deletes it.</summary>
    public long Commit(TransactionId id, Instant now)
    {
        ReadOnlySpan<byte> key = id.WriteKey(stackalloc byte[TransactionId.KeyLength], TransactionRecordKind.Prepare);
        Staging.Data.Lookup(key, KeyHash.Compute(key), nowMs: 0, out EntryView entry);
        _changes.Buffer.Write(PrepareRecord.Read(entry.Value).Changes);
        int dataBytes = _changes.Buffer.Length;
        AddChange(KeyChangeKind.Delete, TransactionRecordKind.Prepare, id);
        return Append(default, dataBytes, now);
    }

    /// <summary>Deletes a prepare record.</summary>
    public long Abort(TransactionId id)
    {
        AddChange(KeyChangeKind.Delete, TransactionRecordKind.Prepare, id);
        return Append(default);
    }

    /// <summary>Applies the home's changes, records the call, and logs the decision if other shards have changes.</summary>
    /// <param name="id">The transaction.</param>
    /// <param name="decision">The decision.</param>
    /// <param name="changes">The home's changes.</param>
    /// <param name="call">What the client's session records.</param>
    /// <param name="finished">Earlier decisions to delete.</param>
    /// <param name="now">The current time.</param>
    public long Decide(
        TransactionId id, in DecisionRecord decision, ReadOnlySpan<byte> changes, in RecordedCall call, List<TransactionId> finished, Instant now)
    {
        _changes.Buffer.Write(changes);
        if (decision.Parts.Length > 0)
        {
            decision.Write(_record.Buffer);
            AddChange(KeyChangeKind.Set, TransactionRecordKind.Decision, id);
        }

        AddDeletes(finished);
        return Append(call, changes.Length, now);
    }

    /// <summary>Deletes decision records.</summary>
    public long Forget(List<TransactionId> finished)
    {
        AddDeletes(finished);
        return Append(default);
    }

    private void AddDeletes(List<TransactionId> decisions)
    {
        foreach (TransactionId id in decisions)
            AddChange(KeyChangeKind.Delete, TransactionRecordKind.Decision, id);
    }

    private void AddChange(KeyChangeKind change, TransactionRecordKind kind, TransactionId id)
    {
        ReadOnlySpan<byte> key = id.WriteKey(stackalloc byte[TransactionId.KeyLength], kind);
        new KeyChange { Kind = change, Keyspace = term.Copy.Store.Staging!.Id, Key = key, Body = _record.Buffer.Span }.Write(_changes.Buffer);
        _record.Clear();
    }

    /// <summary>Appends the collected changes, of which the first <paramref name="dataBytes"/> are those of users' keys.</summary>
    private long Append(in RecordedCall call, int dataBytes = 0, Instant now = default)
    {
        long offset = entries.AppendCompound(call.Keyspace ?? Staging, call.RoutingHash, _changes.Buffer.Span, call.Origin, call.Result, call.Reply);
        for (SpanReader changes = new(_changes.Buffer.Span[..dataBytes]); changes.Remaining > 0 && offset != PrimaryTerm.NoMemory;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            PrimaryKeyspace keyspace = keyspaces.Find(term.Copy.Store.Find(change.Keyspace)!.Name)!;
            if (change.Kind is KeyChangeKind.Delete or KeyChangeKind.MoveFrom)
                entries.NoteDeleted(keyspace, KeyHash.Compute(change.Key), offset);
            else if (change.Kind != KeyChangeKind.Events)
                keyspace.Data.TouchWritten(KeyHash.Compute(change.Key));
            limits.NoteChanged(keyspace, now);
        }

        _changes.Clear();
        return offset;
    }
}
