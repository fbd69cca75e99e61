using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Sessions;
using Grid.Storage;

namespace Grid.Core.Tests.Commands;

/// <summary>Runs commands on one store without a primary. It logs and applies their changes in the same way. Text is Latin-1.</summary>
internal sealed class CommandRig : IShardRules, IDisposable
{
    private readonly CommandContext _context;

    public CommandRig(PagePool? pool = null)
    {
        Pool = pool ?? new PagePool();
        Store = new ShardStore(Pool);
        _context = new CommandContext(new Transaction(Store, this) { PageVersion = 1 });
    }

    public PagePool Pool { get; }

    public ShardStore Store { get; }

    public CommandContext Context => _context;

    public CommandHost Host { get; set; } = CommandHost.Default;

    public string Keyspace { get; set; } = "default";

    public ulong Principal { get; set; }

    public bool IsResp3 { get; set; } = true;

    public bool RecordsEvents { get; init; }

    public bool LogsWholeValues { get; init; }

    public long NowMs { get; set; } = 1_800_000_000_000;

    /// <summary>Keys with this prefix belong to another shard.</summary>
    public string ForeignPrefix { get; set; } = "foreign";

    /// <summary>Replaces <see cref="ForeignPrefix"/>. It returns the shard of a key, or -1 for this one.</summary>
    public Func<string, ReadOnlySpan<byte>, int>? OtherShardOf { get; set; }

    public ShardRange Shards { get; init; } = ShardRange.Only;

    /// <summary>The version of the last mutation.</summary>
    public ulong Version { get; private set; }

    /// <summary>The last compound mutation.</summary>
    public byte[] LastMutation { get; private set; } = [];

    public static byte[] Encode(params ReadOnlySpan<string> arguments)
    {
        PooledBuffer buffer = PooledBuffer.Rent(64);
        CommandWriter writer = new(buffer);
        foreach (string argument in arguments)
            writer.Add(Encoding.Latin1.GetBytes(argument));
        return Take(buffer);
    }

    /// <summary>Runs a command and returns its reply in RESP.</summary>
    public string Run(params ReadOnlySpan<string> arguments) => Encoding.Latin1.GetString(Run(Encode(arguments)));

    public byte[] Run(ReadOnlySpan<byte> command, bool isSequence = false)
    {
        Transaction transaction = Begin();
        try
        {
            byte[] reply = Evaluate(command, isSequence);
            Commit();
            return reply;
        }
        finally
        {
            transaction.End();
        }
    }

    /// <summary>Begins the transaction, which the caller must end.</summary>
    public Transaction Begin(bool isReadOnly = false)
    {
        _context.Transaction.Begin(NowMs, wallAheadMs: 0, isReadOnly);
        return _context.Transaction;
    }

    public byte[] Evaluate(ReadOnlySpan<byte> command, bool isSequence = false)
    {
        PooledBuffer reply = PooledBuffer.Rent(64);
        CommandCall call = new(Host, Keyspace, Principal) { IsSequence = isSequence };
        _context.Run(call, command, new RespWriter(reply, IsResp3), seed: 0);
        return Take(reply);
    }

    /// <summary>Deletes the expired entries that the transaction opened, and applies its changes.</summary>
    public void Commit()
    {
        Transaction transaction = _context.Transaction;
        foreach (Entry expired in transaction.Entries.Where(static entry => entry.StoredState == EntryState.Expired))
            Store.Find(expired.Keyspace)!.Delete(expired.Key, expired.Hash, ++Version, expired: true);
        if (transaction.HasChanges)
            Commit(transaction);
    }

    /// <summary>Runs code as the handler of a command, and returns the reply, which is empty unless the code fails.</summary>
    public string Run(Action<CommandContext> handler)
    {
        CommandHost host = Host;
        CommandTable table = CommandTable.Standard.With([new CommandSpec("TEST", 1, KeyAccess.All, (context, _) => handler(context))]);
        Host = host with { Commands = () => table };
        try
        {
            return Run("TEST");
        }
        finally
        {
            Host = host;
        }
    }

    public void Clear(string keyspace) => Store.Find(keyspace)?.Clear(++Version);

    public void Dispose() => Store.Dispose();

    bool IShardRules.Owns(string keyspace, ReadOnlySpan<byte> key) => OtherShardOf is not null
        ? OtherShardOf(keyspace, key) < 0
        : !Ascii.Equals(key[..Math.Min(key.Length, ForeignPrefix.Length)], ForeignPrefix);

    int IShardRules.ShardOf(string keyspace, ReadOnlySpan<byte> key) => OtherShardOf?.Invoke(keyspace, key) ?? -1;

    bool IShardRules.NeedsWholeValue(string keyspace, ReadOnlySpan<byte> key) => LogsWholeValues;

    bool IShardRules.CanLogReferences => !LogsWholeValues;

    ShardRange IShardRules.ShardsOf(string keyspace) => Shards;

    long IShardRules.DefaultTimeToLiveMs(string keyspace) => 0;

    private static byte[] Take(PooledBuffer buffer)
    {
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    private void Commit(Transaction transaction)
    {
        PooledBuffer changes = PooledBuffer.Rent(64);
        transaction.WriteChanges(changes, name => (Store.Find(name) ?? Store.GetOrCreate(Store.NextId, name)).Id);
        byte[] log = new byte[Mutation.LengthMax(0, changes.Length)];
        LastMutation = log[..Mutation.WriteCompound(log, keyspace: 0, routingHash: 0, Take(changes), origin: default, result: 0, reply: [])];
        MutationApplier.Apply(Store, new SessionTable(), Mutation.Read(LastMutation), ++Version);
    }
}
