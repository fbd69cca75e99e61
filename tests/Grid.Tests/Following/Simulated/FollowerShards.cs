using System.Collections.Frozen;
using System.Text;
using Grid.Commands;
using Grid.Commands.Following;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Following;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Tests.Following.Simulated;

/// <summary>Three real primaries that can follow a link into the keyspace "ks". The first character of a key is its shard.</summary>
/// <remarks>Each shard keeps the list of its inputs, so that a power failure can take it back to an earlier moment.</remarks>
internal sealed class FollowerShards : IShardMessenger, IDisposable
{
    public const int Count = 3;
    public const string Keyspace = "ks";
    public const string Link = "link";
    public const string Token = "token";

    private static readonly CommandTable Commands = CommandTable.Standard.With(FollowCommands.All);

    private readonly PagePool _pool = new();
    private readonly PrimaryRig[] _rigs = new PrimaryRig[Count];
    private readonly KeyspaceRouting[] _routings = new KeyspaceRouting[Count];
    private readonly List<Action>[] _inputs = [[], [], []];
    private readonly int[] _persisted = new int[Count];
    private long _epoch;
    private long _nowMs;
    private ulong _clients;

    public FollowerShards()
    {
        for (int shard = 0; shard < Count; shard++)
            Create(shard);
    }

    /// <summary>The messages of transactions that have not been delivered.</summary>
    public List<(int Shard, byte[] Bytes)> Messages { get; } = [];

    public PrimaryRig this[int shard] => _rigs[shard];

    /// <summary>Returns how the silo of a shard sees the keyspace, or null if it is writable.</summary>
    public FollowedKeyspace? ViewOf(int shard) => _routings[shard].FindFollowed(Keyspace);

    public void Learn(int shard, FollowedKeyspace? view) => Input(shard, () => _routings[shard] = view is null
        ? KeyspaceRouting.Initial
        : KeyspaceRouting.Initial.With(new Dictionary<string, FollowedKeyspace> { [Keyspace] = view }.ToFrozenDictionary()));

    public Ticket Execute(int shard, Op operation)
    {
        (Ticket? first, ulong client) = (null, ++_clients);
        Input(shard, () =>
        {
            Ticket ticket = _rigs[shard].Execute(Requests.Build([operation], client: client, shard: shard));
            first ??= ticket;
        });
        return first!;
    }

    public Ticket Execute(int shard, byte[] command) =>
        Execute(shard, new Op(OperationKind.WriteCommand, $"{shard}", Keyspace: "routing") { Encoded = command });

    public void Deliver(int index)
    {
        (int shard, byte[] bytes) = Messages[index];
        Messages.RemoveAt(index);
        Input(shard, () =>
        {
            if (_rigs[shard].Core.OnMessage(bytes, _rigs[shard].Now))
                _rigs[shard].Core.Flush(_rigs[shard].Now);
        });
    }

    public void Tick()
    {
        _nowMs += 50;
        foreach (int shard in Enumerable.Range(0, Count))
            Input(shard, () => _rigs[shard].Wait(50));
    }

    /// <summary>Starts a new term with everything that the shard has.</summary>
    public void FailOver(int shard)
    {
        (long epoch, long nowMs) = (++_epoch, _nowMs);
        Input(shard, () =>
        {
            PrimaryRig old = _rigs[shard];
            old.Core.StepDown("the simulation ended the term");
            Start(old.Copy, old.Core.Record, epoch + 1, nowMs);
        });
    }

    public void Persist(int shard) => _persisted[shard] = _inputs[shard].Count;

    /// <summary>Restarts a shard with everything that it has persisted, and a fraction of the rest.</summary>
    public void RestartFromDisk(int shard, double kept)
    {
        List<Action> inputs = _inputs[shard];
        int count = _persisted[shard] + (int)((inputs.Count - _persisted[shard]) * kept);
        inputs.RemoveRange(count, inputs.Count - count);
        int messages = Messages.Count;
        _rigs[shard].Copy.Store.Dispose();
        Create(shard);
        inputs.ForEach(static input => input());
        Messages.RemoveRange(messages, Messages.Count - messages);
        FailOver(shard);
        Persist(shard);
    }

    /// <summary>Returns a shard's position in the default stream.</summary>
    public byte[] PositionOf(int shard) =>
        Find(_rigs[shard].Copy.Store.Staging, FollowRecord.KeyOf(shard, Encoding.UTF8.GetBytes(Link))) is { } record
            ? FollowRecord.Read(record).PositionOf("")
            : [];

    /// <summary>Returns a stored string, even if it has expired.</summary>
    public string? StoredAt(string key) =>
        Find(_rigs[key[0] - '0'].Copy.Store.Find(Keyspace), Encoding.UTF8.GetBytes(key)) is { } value ? Encoding.UTF8.GetString(value) : null;

    public void Dispose() => Array.ForEach(_rigs, static rig => rig.Copy.Store.Dispose());

    void IShardMessenger.Send(int shard, ReadOnlySpan<byte> message) => Messages.Add((shard, message.ToArray()));

    private static byte[]? Find(Keyspace? keyspace, byte[] key) =>
        keyspace is not null && keyspace.Lookup(key, KeyHash.Compute(key), nowMs: 0, out EntryView entry) == EntryState.Live
            ? entry.Value.ToArray()
            : null;

    private void Input(int shard, Action input)
    {
        _inputs[shard].Add(input);
        input();
    }

    private void Create(int shard)
    {
        _routings[shard] = KeyspaceRouting.Initial;
        ShardCopy copy = new(shard, new CopyName("a", PrimaryRig.Lineage), _pool) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
        Start(copy, ShardRecord.Fresh(shard, PrimaryRig.Lineage, Guid.Empty), epoch: 1, nowMs: 0);
    }

    private void Start(ShardCopy copy, ShardRecord before, long epoch, long nowMs)
    {
        ShardRecord record = before.WithPrimary(copy.Name, epoch, [], Guid.Empty) with { Unwritten = false };
        PrimaryRig rig = _rigs[copy.Shard] = new PrimaryRig(new PrimaryOptions { Replicas = 0 }, copy, record, [], primary =>
        {
            primary.CommandHost = new CommandHost { Commands = static () => Commands };
            primary.ServeOnlyOwnKeys(Count, static (key, _) => key[0] - '0', () => _routings[copy.Shard]);
            primary.ConnectShards(this);
        });
        rig.PassTime(nowMs);
        rig.Wait(50);
    }
}
