using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Storage;

namespace Grid.Tests.Regions.Simulated;

/// <summary>A committed write to the ledger.</summary>
/// <param name="Number">The number that it appended.</param>
/// <param name="Shards">The shards whose ledgers have it.</param>
/// <param name="AtMs">When it was committed.</param>
internal sealed record LedgerWrite(int Number, int[] Shards, long AtMs);

/// <summary>A source cluster that logs the real records of writes and two-phase commits, in any order that the protocol allows.</summary>
internal sealed class ModelSource(int shards, PagePool pages, Random random) : IDisposable
{
    public const int DataKeys = 40;

    private readonly List<Running> _running = [];
    private readonly HashSet<(int Shard, byte Key)> _locks = [];
    private int _numbers;

    public ModelShard[] Shards { get; } = [.. Enumerable.Range(0, shards).Select(shard => new ModelShard(shard, pages, random))];

    public long[] Marks { get; } = [.. Enumerable.Repeat(1L, shards)];

    public List<LedgerWrite> Writes { get; } = [];

    public long NowMs { get; private set; } = 1;

    /// <summary>Whether writes can happen that a follower cannot apply without a sync.</summary>
    public bool MovesIntoFollowed { get; init; }

    public void Tick() => NowMs++;

    public void Step()
    {
        Tick();
        int shard = random.Next(shards);
        switch (random.Next(10))
        {
            case < 2:
                WriteData(Shards[shard]);
                break;
            case 2:
                WritePlain(Shards[shard]);
                break;
            case < 5 when _running.Count < 5:
                int[] others = [.. Enumerable.Range(0, shards).Where(other => other != shard && random.Next(2) == 0)];
                _running.Add(new Running(new TransactionId(shard, (ulong)++_numbers), others));
                break;
            case > 4 when _running.Count > 0:
                Advance(_running[random.Next(_running.Count)]);
                break;
        }
    }

    /// <summary>Loses the uncommitted tail, and begins an epoch whose barrier is not committed yet.</summary>
    public void FailOver(int shard)
    {
        Shards[shard].Copy.CutTail(Shards[shard].Copy.Applied);
        Shards[shard].Epoch++;
        Shards[shard].Append(Mutation.WriteBarrier);
    }

    /// <summary>Finishes all transactions, and returns the versions.</summary>
    public ulong[] TakeCut()
    {
        while (_running.Count > 0)
            Advance(_running[0]);
        Array.ForEach(Shards, static shard => shard.Commit());
        return [.. Shards.Select(static shard => shard.Version)];
    }

    public void Dispose() => Array.ForEach(Shards, static shard => shard.Dispose());

    private static byte[] Encode(Action<PooledBuffer> write)
    {
        PooledBuffer buffer = PooledBuffer.Rent(64);
        write(buffer);
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    private byte[] Record(int shard, KeyChangeKind change, TransactionRecordKind kind, TransactionId id, byte[]? body = null) => Encode(buffer =>
    {
        ReadOnlySpan<byte> key = id.WriteKey(new byte[TransactionId.KeyLength], kind);
        new KeyChange { Kind = change, Keyspace = Shards[shard].IdOf(StagingKeyspace.Name), Key = key, Body = body }.Write(buffer);
    });

    private void Advance(Running transaction)
    {
        if (transaction.IsCommitted is { } isCommitted)
        {
            Resolve(transaction, isCommitted);
        }
        else if (random.Next(12) == 0 || !TryEvaluate(transaction, out Part? part))
        {
            transaction.IsCommitted = false;
        }
        else if (part.Shard == transaction.Id.Home)
        {
            Decide(transaction, part);
        }
        else
        {
            byte[] record = Encode(buffer => new PrepareRecord { Changes = part.Changes }.Write(buffer));
            Shards[part.Shard].Commit(Record(part.Shard, KeyChangeKind.Set, TransactionRecordKind.Prepare, transaction.Id, record));
            transaction.Prepared.Add(part with { Version = Shards[part.Shard].Version });
            _locks.Add((part.Shard, part.Key));
        }
    }

    /// <summary>Evaluates the next participant's part, or at last the home's, unless its key is locked.</summary>
    private bool TryEvaluate(Running transaction, out Part part)
    {
        int shard = transaction.Others.Skip(transaction.Prepared.Count).Append(transaction.Id.Home).First();
        (byte key, bool isFollowed) = ((byte)random.Next(ModelShard.LedgerKeys), random.Next(6) > 0);
        part = new Part(shard, key, isFollowed, 0, Shards[shard].Evaluate(call =>
        {
            Collection list = call.Open(isFollowed ? ModelShard.Ledger : ModelShard.Unfollowed, [key]).FindOrCreate(EntryType.List);
            list.Insert(list.Count, [], BitConverter.GetBytes((int)transaction.Id.Number));
        }));
        return !_locks.Contains((shard, key));
    }

    private void Decide(Running transaction, Part own)
    {
        DecisionRecord decision = new(false, 0, [.. transaction.Prepared.Select(static part => new PreparedPart(part.Shard, part.Version))]);
        byte[] record = decision.Parts.Length == 0
            ? [] : Record(own.Shard, KeyChangeKind.Set, TransactionRecordKind.Decision, transaction.Id, Encode(decision.Write));
        Shards[own.Shard].Commit([.. own.Changes, .. record]);
        transaction.IsCommitted = true;
        int[] followed = [.. transaction.Prepared.Append(own).Where(static part => part.IsFollowed).Select(static part => part.Shard)];
        Writes.Add(new LedgerWrite((int)transaction.Id.Number, followed, NowMs));
    }

    private void Resolve(Running transaction, bool isCommitted)
    {
        if (transaction.Prepared.Count == 0)
        {
            Shards[transaction.Id.Home].Commit(Record(transaction.Id.Home, KeyChangeKind.Delete, TransactionRecordKind.Decision, transaction.Id));
            _running.Remove(transaction);
            return;
        }

        Part part = transaction.Prepared[random.Next(transaction.Prepared.Count)];
        byte[] removal = Record(part.Shard, KeyChangeKind.Delete, TransactionRecordKind.Prepare, transaction.Id);
        Shards[part.Shard].Commit([.. isCommitted ? part.Changes : [], .. removal]);
        transaction.Prepared.Remove(part);
        _locks.Remove((part.Shard, part.Key));
    }

    /// <summary>Appends a mutation of one key or a clear, which stays uncommitted until the shard's next write.</summary>
    private void WritePlain(ModelShard shard)
    {
        shard.Commit();
        (int keyspace, byte[] key, byte[] value) = (shard.IdOf(ModelShard.Data), RandomKey(), RandomBytes(20));
        bool exists = shard.Copy.Store.Find(keyspace)!.Lookup(key, KeyHash.Compute(key), nowMs: 0, out _) == EntryState.Live;
        int kind = random.Next(30);
        shard.Append(log => kind switch
        {
            0 => Mutation.WriteClear(log, keyspace),
            < 6 => Mutation.WriteDelete(log, keyspace, key),
            < 12 when exists => Mutation.WriteExpire(log, keyspace, key, kind),
            _ => Mutation.WriteSet(log, keyspace, key, value, kind % 3),
        });
    }

    private void WriteData(ModelShard shard) => shard.Commit(shard.Evaluate(call =>
    {
        for (int writes = random.Next(1, 4); writes > 0; writes--)
        {
            Entry entry = call.Open(random.Next(5) == 0 ? ModelShard.Unfollowed : ModelShard.Data, RandomKey());
            Entry other = call.Open(random.Next(3) == 0 ? ModelShard.Unfollowed : ModelShard.Data, RandomKey());
            bool mayMove = other != entry && (MovesIntoFollowed || entry.Keyspace == ModelShard.Data);
            switch (random.Next(8))
            {
                case 0:
                    entry.SetString(RandomBytes(random.Next(10) == 0 ? 5000 : 100));
                    break;
                case 1:
                    entry.SetExpiry(random.Next(3));
                    break;
                case 2 or 3 when entry.Type == EntryType.List && mayMove:
                    other.Take(entry);
                    break;
                case > 1 when entry.Type == EntryType.String:
                    entry.WriteString(random.Next(200), RandomBytes(10), entry.IsUnchangedString);
                    break;
                default:
                    EditList(entry.FindOrCreate(EntryType.List));
                    break;
            }
        }
    }));

    private void EditList(Collection list)
    {
        // Some lists become trees, and need several pieces in a sync.
        for (int inserts = random.Next(60) == 0 ? 1100 : random.Next(3); inserts > 0; inserts--)
            list.Insert(random.NextInt64(list.Count + 1), [], RandomBytes(130));
        if (list.Count > 0 && random.Next(2) == 0)
            list.Replace(random.NextInt64(list.Count), RandomBytes(8));
        if (list.Count > 0 && random.Next(3) == 0)
            list.RemoveRange(random.NextInt64(list.Count), 1);
    }

    private byte[] RandomKey() => BitConverter.GetBytes(random.Next(random.Next(2) == 0 ? 4 : DataKeys));

    private byte[] RandomBytes(int maxLength)
    {
        byte[] bytes = new byte[random.Next(1, maxLength)];
        random.NextBytes(bytes);
        return bytes;
    }

    private sealed record Part(int Shard, byte Key, bool IsFollowed, ulong Version, byte[] Changes);

    private sealed class Running(TransactionId id, int[] others)
    {
        public TransactionId Id => id;

        public int[] Others => others;

        public List<Part> Prepared { get; } = [];

        public bool? IsCommitted { get; set; }
    }
}
