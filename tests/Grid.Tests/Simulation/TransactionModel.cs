using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;

namespace Grid.Tests.Simulation;

/// <summary>A prepare record in a log, and its outcome.</summary>
internal sealed record ModelPrepare(TransactionId Id, LogPosition At, bool IsPersisted, List<(string Keyspace, string Key, bool IsWritten)> Keys)
{
    /// <summary>The offset of the mutation that deleted the record, or null while it exists.</summary>
    public long? ResolvedAt { get; set; }

    /// <summary>Whether that mutation applied the changes.</summary>
    public bool IsApplied { get; set; }
}

/// <summary>A model of the transaction records in one log. It also checks that nothing changes a key that a prepare record locks.</summary>
/// <param name="names">The names of the keyspaces.</param>
internal sealed class TransactionModel(IReadOnlyDictionary<int, string> names)
{
    private readonly Dictionary<TransactionId, ModelPrepare> _open = [];
    private readonly HashSet<TransactionId> _unforgotten = [];

    /// <summary>The transactions that a later term may decide, by the ID of the mark that has their pending commit.</summary>
    private readonly Dictionary<ulong, PendingCommit> _pending = [];

    /// <summary>Every prepare record so far, by its version.</summary>
    public Dictionary<ulong, ModelPrepare> Prepares { get; } = [];

    /// <summary>Every decision record so far.</summary>
    public Dictionary<TransactionId, (LogPosition At, DecisionRecord Record)> Decisions { get; } = [];

    public IEnumerable<PendingCommit> PendingCommits => _pending.Values;

    /// <summary>The transactions that still have a record.</summary>
    public IEnumerable<TransactionId> Unfinished => _open.Keys.Concat(_unforgotten);

    /// <summary>Applies a mutation of a keyspace. Returns a description of the violation, or null if there is none.</summary>
    public string? Apply(TrueMutation mutation)
    {
        for (SpanReader changes = new(Mutation.Read(mutation.Bytes).Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            if (names[change.Keyspace] == StagingKeyspace.Name && ApplyRecord(change, mutation) is { } wrong)
                return wrong;
        }

        if (_open.Count == 0)
            return null;
        foreach ((int keyspace, string key) in mutation.ChangedKeys())
        {
            if (FindLock(names[keyspace], mutation.Kind == MutationKind.Clear ? null : key, isWrite: true) is { } holder)
                return $"{mutation.Kind} at {mutation.At} changes {names[keyspace]}/{key}, which {holder} has locked";
        }

        return null;
    }

    /// <summary>Returns a prepared transaction that conflicts with an access to a key, or to a whole keyspace if the key is null.</summary>
    public TransactionId? FindLock(string keyspace, string? key, bool isWrite) => _open.Values
        .FirstOrDefault(prepare => prepare.Keys.Exists(locked => locked.Keyspace == keyspace && (key ?? locked.Key) == locked.Key && (isWrite || locked.IsWritten)))?.Id;

    /// <summary>Returns the keys that are written by a prepare record that exists at some offset in an inclusive range.</summary>
    public IEnumerable<(string Keyspace, string Key)> WrittenKeysBetween(long from, long to) => Prepares.Values
        .Where(prepare => prepare.At.Offset <= to && !(prepare.ResolvedAt <= from))
        .SelectMany(static prepare => prepare.Keys.Where(static key => key.IsWritten).Select(static key => (key.Keyspace, key.Key)));

    private string? ApplyRecord(in KeyChange change, TrueMutation mutation)
    {
        if (UnsavedMark.TryReadKey(change.Key, out ulong mark))
        {
            _pending.Remove(mark);
            if (change.Kind == KeyChangeKind.Set && UnsavedMark.Read(change.Body).History?.Commit is { } commit)
                _pending.Add(mark, PendingCommit.Read(commit));
        }

        if (!TransactionId.TryReadKey(change.Key, out TransactionRecordKind kind, out TransactionId id))
            return null;
        bool mayDecide = id.Epoch == mutation.At.Epoch || _pending.Values.Any(pending => pending.Id == id);
        switch (kind, change.Kind)
        {
            case (TransactionRecordKind.Prepare, KeyChangeKind.Set):
                return Prepare(id, PrepareRecord.Read(change.Body), mutation);
            case (TransactionRecordKind.Prepare, KeyChangeKind.Delete) when _open.Remove(id, out ModelPrepare? prepare):
                (prepare.ResolvedAt, prepare.IsApplied) = (mutation.At.Offset, mutation.ChangedKeys().Count > 0);
                return null;
            case (TransactionRecordKind.Decision, KeyChangeKind.Set) when mayDecide && _unforgotten.Add(id):
                return Decisions.TryAdd(id, (mutation.At, DecisionRecord.Read(change.Body))) ? null : $"{id} is decided twice";
            case (TransactionRecordKind.Decision, KeyChangeKind.Delete) when _unforgotten.Remove(id):
                return null;
            default:
                return $"{mutation.At} has an impossible {change.Kind} of the {kind} record of {id}";
        }
    }

    private string? Prepare(TransactionId id, in PrepareRecord record, TrueMutation mutation)
    {
        ModelPrepare prepare = new(id, mutation.At, record.IsPersisted, []);
        for (SpanReader changes = new(record.Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            prepare.Keys.Add((names[change.Keyspace], Encoding.Latin1.GetString(change.Key), true));
        }

        for (SpanReader reads = new(record.Reads); reads.Remaining > 0;)
            prepare.Keys.Add((Encoding.Latin1.GetString(reads.ReadBytes()), Encoding.Latin1.GetString(reads.ReadBytes()), false));
        foreach ((string keyspace, string key, bool isWritten) in prepare.Keys)
        {
            if (FindLock(keyspace, key, isWritten) is { } holder)
                return $"{id} locks {keyspace}/{key} at {mutation.At}, which {holder} has locked";
        }

        Prepares.Add(mutation.Version, prepare);
        return _open.TryAdd(id, prepare) ? null : $"{mutation.At} replaces the prepare record of {id}";
    }
}
