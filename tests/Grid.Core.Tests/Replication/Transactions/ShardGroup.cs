using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>A message on its way to a shard.</summary>
internal sealed record Envelope(int Shard, byte[] Bytes)
{
    public TransactionMessageKind Kind => TransactionMessage.Read(Bytes).Kind;
}

/// <summary>Three primaries whose messages the test delivers. The first character of a key is its shard.</summary>
internal sealed class ShardGroup : IShardMessenger
{
    private const int ShardCount = 3;

    private readonly PrimaryRig[] _rigs = new PrimaryRig[ShardCount];
    private readonly PrimaryOptions _options;
    private long _operations;
    private long _batches;
    private (int Shard, byte[] Request) _last;

    public ShardGroup(PrimaryOptions? options = null)
    {
        _options = options ?? new PrimaryOptions { Replicas = 0 };
        for (int shard = 0; shard < ShardCount; shard++)
        {
            ShardCopy copy = new(shard, new CopyName("a", Guid.NewGuid()), new PagePool()) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
            Start(copy, ShardRecord.Fresh(shard, PrimaryRig.Lineage, Guid.NewGuid()), epoch: 1);
        }
    }

    /// <summary>The routing that each shard's silo knows.</summary>
    public KeyspaceRouting[] Routings { get; } = [.. Enumerable.Repeat(KeyspaceRouting.Initial, ShardCount)];

    public List<Envelope> InFlight { get; } = [];

    /// <summary>Every message that was sent.</summary>
    public List<Envelope> Sent { get; } = [];

    /// <summary>The timeout of further requests.</summary>
    public int TimeoutMs { get; set; } = int.MaxValue;

    /// <summary>The copies of other shards that each home finds on its silo.</summary>
    public Dictionary<int, ShardCopy> LocalCopies { get; } = [];

    /// <summary>Returns the time after an evaluation that has read <see cref="LocalCopies"/>. It can change the shards first.</summary>
    public Func<Instant>? Clock { get; set; }

    public PrimaryRig this[int shard] => _rigs[shard];

    /// <summary>Returns a command whose home is the shard of its first key.</summary>
    public static Op Command(params string[] arguments) => new(OperationKind.WriteCommand, arguments[1]) { Encoded = CommandRig.Encode(arguments) };

    /// <summary>Returns an atomic batch of commands, such as <c>INCRBY 0a 1</c>, whose home is the shard of its first key.</summary>
    public static Op Batch(params string[] commands)
    {
        IEnumerable<string> encoded = commands.Select(static command => Encoding.Latin1.GetString(CommandRig.Encode(command.Split(' '))));
        string[] arguments = ["GRID.BATCH", "ATOMIC", "0", .. encoded.SelectMany(static command => (string[])["ks", command])];
        return new Op(OperationKind.WriteCommand, commands[0].Split(' ')[1]) { Encoded = CommandRig.Encode(arguments) };
    }

    public static Op Transfer(string from, string to, int amount = 1) => Batch($"DECRBY {from} {amount}", $"INCRBY {to} {amount}");

    /// <summary>Sends an operation to its shard, by default as a new client, without delivering any message.</summary>
    public Ticket Begin(Op operation, ulong? client = null, WriteDurability durability = WriteDurability.Replicated) =>
        Begin(operation.Key[0] - '0', [operation], client ?? (ulong)++_operations + 1000, ++_operations, durability: durability);

    public Ticket Begin(
        int shard, Op[] operations, ulong client, long firstOperation, bool repeats = false, WriteDurability durability = WriteDurability.Replicated)
    {
        PooledBuffer request = Requests.Build(operations, durability, client, shard: shard, firstOperation: firstOperation, repeats: repeats);
        RequestHeader.PatchOrder(request, ++_batches, this[shard].Core.Epoch, acknowledgedBelow: _batches, TimeoutMs);
        _last = (shard, request.Span.ToArray());
        return this[shard].Execute(request);
    }

    /// <summary>Sends the last request again with the same number.</summary>
    public Ticket Resend()
    {
        PooledBuffer request = PooledBuffer.Rent(_last.Request.Length);
        request.Write(_last.Request);
        return this[_last.Shard].Execute(request);
    }

    public Result Do(Op operation)
    {
        Ticket ticket = Begin(operation);
        Deliver();
        return ticket.Done.Only;
    }

    public string? Get(string key) => Do(Op.Get(key)).Value;

    /// <summary>Delivers messages in order until none is left, except those that <paramref name="isHeld"/> selects.</summary>
    public void Deliver(Predicate<Envelope>? isHeld = null)
    {
        while (InFlight.FindIndex(envelope => isHeld?.Invoke(envelope) is not true) is >= 0 and var index)
            DeliverAt(index);
    }

    public void DeliverExcept(TransactionMessageKind kind) => Deliver(envelope => envelope.Kind == kind);

    public void DeliverAt(int index)
    {
        Envelope envelope = InFlight[index];
        InFlight.RemoveAt(index);
        PrimaryRig rig = this[envelope.Shard];
        if (rig.Core.OnMessage(envelope.Bytes, rig.Now))
            rig.Core.Flush(rig.Now);
    }

    /// <summary>Lets time pass on all shards, and after each tick delivers the messages that are not lost.</summary>
    public void Wait(int ms, Predicate<Envelope>? isLost = null)
    {
        for (int passed = 0; passed < ms; passed += 50)
        {
            foreach (PrimaryRig rig in _rigs)
                rig.Wait(50);
            Deliver(isLost);
            InFlight.Clear();
        }
    }

    /// <summary>Starts a new term on a shard's copy. The messages of the old term are lost.</summary>
    public void Restart(int shard)
    {
        PrimaryRig old = this[shard];
        old.Core.StepDown("the test ended the term");
        InFlight.RemoveAll(envelope => TransactionMessage.Read(envelope.Bytes).Sender == shard);
        Start(old.Copy, old.Core.Record, old.Core.Epoch + 1, old.Ms);
    }

    /// <summary>Returns the status of a direct read.</summary>
    public OperationStatus ReadDirectly(string key)
    {
        (PrimaryRig rig, byte[] bytes) = (this[key[0] - '0'], Encoding.UTF8.GetBytes(key));
        Assert.True(LeasedRead.TryBegin(rig.Copy, "ks", rig.Now, out Keyspace? keyspace));
        return LeasedRead.Execute(
            rig.Copy, keyspace, backed: null, OperationKind.Get, bytes, KeyHash.Compute(bytes), rig.Now, PooledBuffer.Rent(64));
    }

    /// <summary>Asserts that no lock, intent or record outlives the transactions.</summary>
    public void AssertNothingRemains()
    {
        Wait(Participant.IntentMs + 100);
        Assert.All(_rigs, static rig => Assert.True(rig.Core.Transactions.IsIdle && rig.Copy.Store.WriteLocks.IsEmpty));
        Assert.All(_rigs, static rig => Assert.Equal(0, rig.Copy.Store.Staging?.Entries ?? 0));
    }

    void IShardMessenger.Send(int shard, ReadOnlySpan<byte> message)
    {
        InFlight.Add(new Envelope(shard, message.ToArray()));
        Sent.Add(InFlight[^1]);
    }

    ShardCopy? IShardMessenger.FindLocalCopy(int shard) => LocalCopies.GetValueOrDefault(shard);

    Instant? IShardMessenger.ReadClock() => Clock?.Invoke();

    private void Start(ShardCopy copy, ShardRecord before, long epoch, long nowMs = 0)
    {
        ShardRecord record = before.WithPrimary(copy.Name, epoch, [], Guid.NewGuid()) with { Unwritten = false };
        PrimaryRig rig = _rigs[copy.Shard] = new PrimaryRig(_options, copy, record, [], primary =>
        {
            primary.ServeOnlyOwnKeys(ShardCount, static (key, _) => key[0] - '0', () => Routings[copy.Shard]);
            primary.ConnectShards(this);
        });
        rig.Wait(Math.Max(50, nowMs - rig.Ms));
    }
}
