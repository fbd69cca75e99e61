using System.Globalization;
using Grid.Commands.Stores;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Formats.Transactions;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>The changes of a call that must be stored before it is decided. The call has locked their keys.</summary>
/// <remarks>Sets or increments that are queued directly behind it for its only key can join it, and then share its commit.</remarks>
internal sealed class ThroughWrite
{
    private readonly BackedShard _backing;
    private readonly int _keyspace;
    private readonly RowChange _firstChange;

    public ThroughWrite(BackedShard backing, CrossShardCall call)
    {
        _backing = backing;
        _keyspace = backing.Data!.Id;
        Calls = [call];
        bool isTracked = backing.Settings.Rules is not null;
        bool changesOthers = call.Outcome.Parts.Exists(static part => part.HasChanges);
        WriteBasis basis = call.Run.PlainWrite != OperationKind.Set ? WriteBasis.Unknown
            : PlainWrites.IsVersioned(call.Operation.Value) ? WriteBasis.Versioned
            : WriteBasis.Unversioned;
        for (SpanReader reader = new(call.Outcome.Changes); reader.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref reader);
            changesOthers |= !IsStored(change) && change.Kind != KeyChangeKind.Events;
            if (!IsStored(change))
                continue;
            Changes.Add(new RowChange(change.Key.ToArray(), change.Kind == KeyChangeKind.Set ? change.Body.ToArray() : null)
            {
                Basis = basis,
                HasOriginal = isTracked,
                Original = isTracked ? backing.StateOf(change.Key, KeyHash.Compute(change.Key)).ToArray() : null,
            });
        }

        _firstChange = Changes[0];
        Commit = changesOthers ? new PendingCommit(call.Id, call.Outcome.Changes, call.CreateDecision()) : null;
    }

    public WriteThrough Owner => _backing.Through;

    /// <summary>The call that has the locks, followed by those that have joined it.</summary>
    public List<CrossShardCall> Calls { get; }

    public List<RowChange> Changes { get; } = [];

    /// <summary>What any primary needs to finish the call, or null if the call changes only its rows.</summary>
    public PendingCommit? Commit { get; }

    public long Bytes => Commit?.Changes.Length ?? Changes.Sum(static change => (long)change.Key.Length + (change.Value?.Length ?? 0));

    /// <summary>Whether the write is in a batch. Only the batch can then end its calls.</summary>
    public bool IsInFlight { get; set; }

    /// <summary>Whether the write has failed in a batch of its own, so that its retries must not fail others.</summary>
    public bool IsSuspect { get; set; }

    /// <summary>The barrier that the write needs and that has yet to begin, or null.</summary>
    public BarrierKind? NeededBarrier { get; set; }

    /// <summary>The write's latest barrier, or null.</summary>
    public StoreBarrier? Barrier { get; set; }

    /// <summary>The time on the monotonic clock from which the write is sent again.</summary>
    public long RetryAtMs { get; set; } = long.MinValue;

    public bool IsReady(long nowMs) => NeededBarrier is null && Barrier is null or { HasEnded: true, Error: null } && nowMs >= RetryAtMs;

    /// <summary>Takes over the calls that wait directly behind this one, for as long as their results are certain.</summary>
    public void Coalesce(LockTable locks)
    {
        CrossShardCall first = Calls[0];
        IRowRules? rules = _backing.Settings.Rules;
        bool isUpdate = rules is null || (_firstChange.Original is not null && !rules.HasConcurrencyTokens);
        if (IsSuspect || !isUpdate || first.Run.PlainWrite is not (OperationKind.Set or OperationKind.Increment))
            return;
        foreach (LockOwner owner in locks.OwnersOf(_backing.Name, KeyHash.Compute(first.Key)))
        {
            if (owner != first && (owner is not CrossShardCall next || !TryJoin(first, next, rules)))
                return;
        }
    }

    /// <summary>Returns the calls that have joined to the queue of their key.</summary>
    public void Separate()
    {
        foreach (CrossShardCall call in Calls.Skip(1))
        {
            call.StoreWrite = null;
            call.Phase = CallPhase.Fetching;
            call.Outcome = default;
        }

        Calls.RemoveRange(1, Calls.Count - 1);
        Changes[0] = _firstChange;
    }

    /// <summary>Makes the last call write the rows that the database has stored, in place of its own values.</summary>
    public void UseRows(ReadOnlySpan<byte[]?> rows) => Calls[^1].Outcome = Calls[^1].Outcome with { Changes = EncodeChanges(rows) };

    private bool IsStored(in KeyChange change) => change.Keyspace == _keyspace && change.Kind is KeyChangeKind.Set or KeyChangeKind.Delete;

    private bool TryJoin(CrossShardCall first, CrossShardCall next, IRowRules? rules)
    {
        byte[] current = Changes[0].Value!;
        bool isAlike = next is { Phase: CallPhase.Fetching, WaitingClaims: 1, IsParked: true }
            && next.Run.PlainWrite == first.Run.PlainWrite && next.Key.SequenceEqual(first.Key);
        if (!isAlike || PlainWrites.Predict(first.Operation.Value, next.Operation.Value, current) is not { } value)
            return false;
        if (rules is not null && (rules.IsPartial(value) || !rules.CanCoalesce(current, value)))
            return false;
        next.Outcome = first.Outcome with { Changes = EncodeChanges([value]) };
        if (next.Run.PlainWrite == OperationKind.Increment)
            next.Outcome =
                next.Outcome with { Reply = [(byte)':', .. value, .. "\r\n"u8], Result = long.Parse(value, CultureInfo.InvariantCulture) };
        next.Phase = CallPhase.Storing;
        next.StoreWrite = this;
        Calls.Add(next);
        Changes[0] = _firstChange with { Value = value };
        return true;
    }

    /// <summary>Returns the first call's changes, with other values for its sets. A null turns a set into a delete.</summary>
    private byte[] EncodeChanges(ReadOnlySpan<byte[]?> values)
    {
        byte[] changes = Calls[0].Outcome.Changes;
        PooledBuffer buffer = PooledBuffer.Rent(changes.Length);
        int index = 0;
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref reader);
            if (IsStored(change) && values[index++] is var value && change.Kind == KeyChangeKind.Set)
            {
                change = value is null
                    ? new KeyChange { Kind = KeyChangeKind.Delete, Keyspace = _keyspace, Key = change.Key }
                    : change with { Body = value };
            }

            change.Write(buffer);
        }

        byte[] encoded = buffer.Span.ToArray();
        buffer.Release();
        return encoded;
    }
}
