using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;

namespace Grid.Resp.Sessions;

/// <summary>Keeps a connection's later calls on a key behind a write that was answered with INDETERMINATE (invariant P8).</summary>
/// <remarks>
/// A shard's pipeline does that for its own calls: once it has the reply to a later call, the write can no longer take effect. A
/// <see cref="CallGroup"/> uses the pipeline of only one of its keys, so it needs such a reply first. Guarded by the session's lock.
/// </remarks>
internal sealed class UnknownWrites
{
    /// <summary>The pipelines with such a write, each with the latest call that has started there since, if any.</summary>
    private readonly Dictionary<(string Keyspace, int Shard), ShardCall?> _pipelines = [];
    private CallGroup? _group;
    private Probe? _probe;

    /// <summary>Whether a group may still take effect. Each call must then ask <see cref="TryPass"/>.</summary>
    public bool HasGroup => _group is not null;

    public void Add(CallGroup group) => _group = group;

    public void Add(ShardCall write) => _pipelines[(write.Keyspace, write.Shard)] = null;

    /// <summary>Returns whether a call may join a group.</summary>
    public bool AllowsGroup(ShardCall call) => _group is null && !_pipelines.ContainsKey((call.Keyspace, call.Shard));

    /// <summary>Reports a call that has started outside a group.</summary>
    public void OnStarted(ShardCall call)
    {
        if (_pipelines.ContainsKey((call.Keyspace, call.Shard)))
            _pipelines[(call.Keyspace, call.Shard)] = call;
    }

    public void OnSucceeded(ShardCall call)
    {
        if (_pipelines.GetValueOrDefault((call.Keyspace, call.Shard)) == call)
            _pipelines.Remove((call.Keyspace, call.Shard));
    }

    /// <summary>Returns whether a call can't overtake the group, and probes the group's home. The probe's reply resumes the session.</summary>
    /// <param name="call">The connection's next call.</param>
    /// <param name="mustFail">Whether the call has waited for a probe that failed.</param>
    public bool TryPass(ShardCall call, out bool mustFail)
    {
        mustFail = false;
        if (_group is null)
            return true;
        if (_probe is null || (_probe.HasFailed && _probe.LastCaller != call))
            _probe = Probe.Send(_group.Home);
        if (_probe.HasSucceeded)
        {
            _group = null;
            _probe = null;
            return true;
        }

        _probe.LastCaller = call;
        if (!call.KeyHashes.Intersect(_group.NamedKeys).Any())
            return true;
        mustFail = _probe.HasFailed;
        return false;
    }

    /// <summary>A read of a group's routing key. It succeeds only after the group has been decided, or can no longer run.</summary>
    private sealed class Probe(ShardCall home, byte[] key) : ShardCall(home.Session, home.Keyspace, home.Shard, key, isWrite: false)
    {
        private volatile bool _hasSucceeded;
        private volatile bool _hasFailed;

        public bool HasSucceeded => _hasSucceeded;

        public bool HasFailed => _hasFailed;

        public ShardCall? LastCaller { get; set; }

        public static Probe Send(HeldCall home)
        {
            Probe probe = new(home.Call, home.Key);
            RespRequest read = RespRequest.Build(command => command.Add("EXISTS").Add(home.Key));
            probe.Session.Server.Data.Send(probe, new Operation { Kind = OperationKind.ReadCommand, Key = home.Key, Value = read.Encoded });
            return probe;
        }

        public override void Complete(ReadOnlySpan<byte> reply)
        {
            _hasSucceeded = reply[0] != (byte)RespType.Error;
            _hasFailed = !_hasSucceeded;
            Session.Resume();
        }
    }
}
