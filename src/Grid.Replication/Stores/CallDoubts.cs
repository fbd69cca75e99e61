using System.Buffers.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Primary.Execution;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>Protects the calls that a database may have committed from retries. They have no decision, so their sessions lack them.</summary>
internal sealed class CallDoubts(ShardStores stores)
{
    /// <summary>How long a retry is recognized.</summary>
    private const int LifetimeMs = 3_600_000;

    /// <summary>The hash that stands for all keys of a shard.</summary>
    private const ulong AnyKey = 0;

    private IEnumerable<UnsavedEntry> Marks => stores.All.SelectMany(static backing => backing.Through.Marks.Logged);

    /// <summary>Adds the records that replace some marks to the next mutation.</summary>
    public void AddRecords(List<UnsavedEntry> marks)
    {
        long expiry = stores.Marks.Now.UnixMs + LifetimeMs;
        foreach (StoreCallId call in marks.SelectMany(static mark => mark.History!.Calls).Distinct())
            stores.Marks.AddRecord(StoreRecordKeys.OfDoubt(call), [], expiry);
        IEnumerable<IGrouping<(ulong Client, ulong Hash), long>> numbersByKey =
            from mark in marks
            from call in mark.History!.Calls
            from hash in (ulong[])[mark.Hash, AnyKey]
            group call.Number by (call.Client, hash);
        Span<byte> value = stackalloc byte[sizeof(long)];
        foreach (IGrouping<(ulong Client, ulong Hash), long> numbers in numbersByKey)
        {
            byte[] key = StoreRecordKeys.OfLatestDoubt(numbers.Key.Client, numbers.Key.Hash);
            BinaryPrimitives.WriteInt64LittleEndian(value, Math.Max(numbers.Max(), ReadLatest(key)));
            stores.Marks.AddRecord(key, value, expiry);
        }
    }

    /// <summary>Answers the retry of a call that the database may have committed. Returns false for any other operation.</summary>
    public bool TryAnswer(ref BatchRun run, in Operation operation)
    {
        StoreCallId call = new(run.Header.Client, operation.Number);
        bool isMarked = Marks.Any(mark => mark.IsInDoubt && mark.History!.Calls.Contains(call));
        if (!isMarked && !stores.Marks.TryReadRecord(StoreRecordKeys.OfDoubt(call), out _))
            return false;
        run.Writes = true;
        WriteThrough.Indeterminate("the call was interrupted while the database was storing it").Write(run.Reply);
        return true;
    }

    /// <summary>Returns whether the database may have committed a later call of a client that may share a key with an operation.</summary>
    public bool HasLater(ulong client, in Operation operation)
    {
        long number = operation.Number;
        ulong hash = operation.Scope == OperationScope.Key ? KeyHash.Compute(operation.Key) : AnyKey;
        return ReadLatest(StoreRecordKeys.OfLatestDoubt(client, hash)) > number || Marks
            .Where(mark => hash == AnyKey || mark.Hash == hash)
            .Any(mark => Array.Exists(mark.History!.Calls, call => call.Client == client && call.Number > number));
    }

    private long ReadLatest(byte[] key) =>
        stores.Marks.TryReadRecord(key, out EntryView record) ? BinaryPrimitives.ReadInt64LittleEndian(record.Value) : 0;
}
