using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Storage;

namespace Grid.Tests.Regions.Simulated;

/// <summary>A real copy of a shard that is written without a primary.</summary>
internal sealed class ModelShard : IShardRules, IDisposable
{
    /// <summary>The keyspace whose lists only grow, by one unique number for each write.</summary>
    public const string Ledger = "ledger";

    public const string Data = "data";
    public const string Unfollowed = "other";
    public const int LedgerKeys = 4;

    private readonly Transaction _transaction;

    public ModelShard(int shard, PagePool pages, Random random)
    {
        Copy = new ShardCopy(shard, new CopyName("silo", Guid.AllBitsSet), pages) { State = CopyState.Complete };
        _transaction = new Transaction(Copy.Store, this) { IsReplay = true };
        Append(Mutation.WriteBarrier);

        // IDs differ between shards and clusters.
        string[] names = [Ledger, Data, Unfollowed, StagingKeyspace.Name];
        random.Shuffle(names);
        foreach ((int id, string name) in names.Index())
            Append(log => Mutation.WriteCreateKeyspace(log, id, name));
        Commit();
    }

    public delegate int Writer(Span<byte> log);

    public static string[] Followed { get; } = [Ledger, Data];

    public ShardCopy Copy { get; }

    public long Epoch { get; set; } = 1;

    /// <summary>The version of the last committed mutation.</summary>
    public ulong Version => EntryVersion.Pack(Copy.History.EpochAt(Copy.Applied), Copy.Applied);

    public int IdOf(string keyspace) => Copy.Store.Find(keyspace)!.Id;

    /// <summary>Appends a mutation that is not committed yet.</summary>
    public void Append(Writer write, int maxLength = 256)
    {
        long offset = Copy.Log.Commit(write(Copy.Log.Reserve(Epoch, maxLength)));
        Copy.History.Observe(Epoch, offset);
    }

    public void Commit() => Copy.ApplyUpTo(Copy.Log.EndOffset);

    /// <summary>Commits a compound mutation.</summary>
    public void Commit(byte[] changes)
    {
        Append(log => Mutation.WriteCompound(log, IdOf(Data), 0, changes, default, 0, default), Mutation.LengthMax(0, changes.Length));
        Commit();
    }

    /// <summary>Returns the encoded changes that a call makes.</summary>
    public byte[] Evaluate(Action<Transaction> call)
    {
        Commit();
        PooledBuffer changes = PooledBuffer.Rent(256);
        _transaction.Begin(clockMs: 1, wallAheadMs: 0, isReadOnly: false);
        try
        {
            call(_transaction);
            _transaction.EndEvaluation();
            _transaction.WriteChanges(changes, IdOf);
            return changes.Span.ToArray();
        }
        finally
        {
            _transaction.End();
            changes.Release();
        }
    }

    public List<int> ReadLedger()
    {
        List<int> numbers = [];
        Evaluate(transaction =>
        {
            for (byte key = 0; key < LedgerKeys; key++)
            {
                Collection? list = transaction.Open(Ledger, [key]).Find(EntryType.List);
                for (long rank = 0; rank < list?.Count; rank++)
                    numbers.Add(BitConverter.ToInt32(list[rank].Value));
            }
        });
        return numbers;
    }

    /// <summary>Describes the entries of <see cref="Data"/> without using the code under test.</summary>
    public string DescribeData(int keys)
    {
        StringBuilder text = new();
        Evaluate(transaction =>
        {
            for (int key = 0; key < keys; key++)
            {
                Entry entry = transaction.Open(Data, BitConverter.GetBytes(key));
                text.Append(null, $"\n{key} {entry.Type} {entry.ExpiresAtMs}");
                Collection? items = entry.Type is { } type and not EntryType.String ? entry.Find(type) : null;
                for (long rank = 0; rank < items?.Count; rank++)
                    text.Append(' ').Append(Convert.ToHexString(items[rank].Value));
                if (items is null && entry.TryGetString(out ReadOnlySpan<byte> value))
                    text.Append(' ').Append(Convert.ToHexString(value));
            }
        });
        return text.ToString();
    }

    public void Dispose() => Copy.Dispose();

    bool IShardRules.Owns(string keyspace, ReadOnlySpan<byte> key) => true;

    long IShardRules.DefaultTimeToLiveMs(string keyspace) => 0;
}
