using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>A key that a prepared transaction has locked.</summary>
internal readonly record struct LockedKey(string Keyspace, byte[] Key, bool IsWritten);

/// <summary>A <see cref="PrepareRecord"/> with its version and its keys.</summary>
internal sealed record StoredPrepare(TransactionId Id, ulong Version, bool IsPersisted, int Round, long StartedMs, List<LockedKey> Keys);

/// <summary>The transactions that are unfinished in a copy of a shard.</summary>
internal sealed class TransactionRecords : IEntrySink
{
    private readonly ShardStore _store;

    private TransactionRecords(ShardStore store) => _store = store;

    /// <summary>The transactions for which the shard is a participant that has not applied the outcome.</summary>
    public List<StoredPrepare> Prepares { get; } = [];

    /// <summary>The committed transactions for which the shard is the home, and which a participant may not have applied.</summary>
    public List<(TransactionId Id, DecisionRecord Record)> Decisions { get; } = [];

    /// <summary>Reads the records of a copy. The caller must hold its lock.</summary>
    public static TransactionRecords Read(ShardStore store)
    {
        TransactionRecords records = new(store);
        ulong cursor = 0;
        do
            cursor = store.Staging?.Scan(cursor, entriesMax: 1024, bytesMax: int.MaxValue, nowMs: 0, records) ?? 0;
        while (cursor != 0);
        return records;
    }

    void IEntrySink.OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
    {
        if (!TransactionId.TryReadKey(key, out TransactionRecordKind kind, out TransactionId id))
            return;
        if (kind == TransactionRecordKind.Decision)
        {
            Decisions.Add((id, DecisionRecord.Read(entry.Value)));
            return;
        }

        PrepareRecord record = PrepareRecord.Read(entry.Value);
        Prepares.Add(new StoredPrepare(id, entry.Version, record.IsPersisted, record.Round, record.StartedMs, KeysOf(record)));
    }

    private List<LockedKey> KeysOf(in PrepareRecord record)
    {
        List<LockedKey> keys = [];
        for (SpanReader changes = new(record.Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            keys.Add(new LockedKey(_store.Find(change.Keyspace)!.Name, change.Key.ToArray(), IsWritten: true));
        }

        for (SpanReader reads = new(record.Reads); reads.Remaining > 0;)
            keys.Add(new LockedKey(Encoding.UTF8.GetString(reads.ReadBytes()), reads.ReadBytes().ToArray(), IsWritten: false));
        return keys;
    }
}
