using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.Pairs;
using Grid.Node.Primaries;
using Grid.Node.Snapshots;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Tests.Replication.Rigs;
using Grid.Transport;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>Owns a real <see cref="ShardHost"/> for one term as a grain does, and sends its items through the node's real pair code.</summary>
internal sealed class NodePrimary : IShardOwner, IShardMessenger
{
    private readonly NodeCluster _cluster;
    private readonly SimulatedNode _node;
    private readonly HostedCopy _hosted;
    private readonly SimTurns _turns;
    private readonly Dictionary<string, (long Attach, CommandLink Link)> _links = [];
    private long _canceledSnapshot;

    public NodePrimary(NodeCluster cluster, SimulatedNode node, HostedCopy hosted, long token, ShardRecord record)
    {
        _cluster = cluster;
        _node = node;
        _hosted = hosted;
        _turns = new SimTurns(cluster.World);
        Host = node.Node.CreatePrimary(hosted.Copy, token, record, this, CommandHost.Default, _turns, cluster.Scheduler);
    }

    public ShardHost Host { get; }

    IFlushable IShardOwner.Links => _node.Flush;

    private int Shard => _hosted.Shard;

    public void Start()
    {
        _hosted.Primary = Host.Primary;
        _node.Primaries.Add(this);
        _node.Node.Primaries.Add(Host);
        string[] silos = [.. _cluster.Nodes.Select(static node => node.Name)];
        Host.Run(static (primary, others, _) => primary.ConnectShards(others), this);
        Host.Run(static (primary, alive, now) => primary.Start(alive, now), silos);
    }

    public void Tick() => Host.Run(
        static (primary, _, now) =>
        {
            primary.OnMajorityAnswered(now.MonotonicMs, now);
            primary.Tick(now);
        },
        0);

    void IPrimaryOutput.Send(string silo, long attach, PooledBuffer item)
    {
        if (TrySendInline(silo, attach, item))
            return;
        AbandonLink(silo);
        CommandLink link = _node.Sender.Open(silo, Shard, reason => Host.FailLink(silo, attach, reason));
        _links[silo] = (attach, link);
        Host.NoteSending(link.SendAsync(item), silo, attach);
    }

    public bool TrySendInline(string silo, long attach, PooledBuffer item)
    {
        if (!_links.TryGetValue(silo, out (long Attach, CommandLink Link) open) || open.Attach != attach)
            return false;
        Host.NoteSending(open.Link.SendAsync(item), silo, attach);
        return true;
    }

    public void AbandonLink(string silo)
    {
        if (_links.Remove(silo, out (long Attach, CommandLink Link) open))
            _node.Sender.Close(open.Link);
    }

    void IShardMessenger.Send(int shard, ReadOnlySpan<byte> message)
    {
        byte[] bytes = message.ToArray();
        _cluster.Send(() => _cluster.PrimaryOf(shard).Host.Receive(bytes));
    }

    bool IShardOwner.ExpectTurn() => _node.Flush.ExpectTurn();

    void IShardOwner.EndTurn() => _node.Flush.EndTurn();

    void IPrimaryOutput.Reply(object token, PooledBuffer reply) => ((ReplyToken)token).Complete(reply);

    void IPrimaryOutput.WriteRecord(ShardRecord record)
    {
        Guid expected = Host.Primary.Record.Nonce;
        _cluster.Send(() =>
        {
            if (_cluster.Records[Shard].Nonce == expected)
                _cluster.Records[Shard] = record;
            ShardRecord current = _cluster.Records[Shard];
            RecordOutcome outcome = current.Nonce == record.Nonce ? RecordOutcome.Written : RecordOutcome.Conflict;
            _cluster.Send(() => Host.Run((primary, stored, now) => primary.OnRecordWritten(outcome, stored, now), current));
        });
    }

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies)
    {
        foreach (CopyName name in copies)
        {
            _cluster.Send(() =>
            {
                if (_cluster.FindCopy(Shard, name)?.TryGrant(request.Epoch, request.RecordVersion, request.LeaseMs, _cluster.World.NowMs) == true)
                    _cluster.Send(() => Host.Grant(request, name));
            });
        }
    }

    void IPrimaryOutput.StartReplica(string silo, long endedAttach) =>
        _cluster.Send(() => _cluster.Find(silo).ReplicaOf(Shard).Follow(Host.Primary.Epoch, endedAttach));

    void IPrimaryOutput.RequestSync(long request) => Host.Post(static (primary, number, now) => primary.OnSyncPermitted(number, now), request);

    void IPrimaryOutput.ReleaseSync()
    {
    }

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan) => _turns.Queue(() => SendSnapshot(plan));

    void IPrimaryOutput.CancelSnapshot(long snapshotId) => _canceledSnapshot = snapshotId;

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member) => throw new NotSupportedException();

    void IPrimaryOutput.EndHandOver(CopyName receiver, bool surrendered, string details) => throw new NotSupportedException();

    void IPrimaryOutput.StepDown(string reason) => _node.Node.Primaries.Remove(Host);

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details)
    {
        if (what == PrimaryEvent.LinkEnded && _cluster.MustKeepLinks(Shard))
            _cluster.World.Fail($"Invariant 23: the link of shard {Shard} to {silo} ends: {details}.");
    }

    void IShardOwner.OnExecuting(ReplyToken token, PooledBuffer request)
    {
    }

    void IShardOwner.OnAcknowledging(in Acknowledgement acknowledgement)
    {
    }

    void IShardOwner.SetIdle(bool isIdle)
    {
    }

    void IShardOwner.OnInternalError(Exception internalError, Instant now) =>
        _cluster.World.Fail($"A step of the primary of shard {Shard} on {_node.Name} threw {internalError}");

    void IShardOwner.OnTermEnded(string reason)
    {
        _node.Primaries.Remove(this);
        if (_hosted.Primary == Host.Primary)
            _hosted.Primary = null;
    }

    /// <summary>Encodes a snapshot in one turn, and delivers it beside the pair calls, as the snapshot connection does.</summary>
    private void SendSnapshot(SnapshotPlan plan)
    {
        bool isCanceled = _canceledSnapshot == plan.SnapshotId;
        List<PooledBuffer> items = Encode(plan);
        foreach (SnapshotMember member in isCanceled ? [] : plan.Members)
        {
            PooledBuffer announcement = plan.Announcement.ToItem(member.Attach, 0, Host.Primary.Epoch, committed: 0);
            _cluster.Send(() =>
            {
                foreach (PooledBuffer item in items.Prepend(announcement))
                    _ = _cluster.Find(member.Silo).Node.Replication.TakeSnapshotItemAsync(Shard, item, start: 0);
            });
            Host.Run(static (primary, sent, now) => primary.OnSnapshotSent(sent.Silo, sent.Attach, now), member);
        }

        Host.Run((primary, id, now) => primary.OnSnapshotEnded(id, isCanceled, now), plan.SnapshotId);
    }

    private List<PooledBuffer> Encode(SnapshotPlan plan)
    {
        using SnapshotPayload payload = new(plan, Shard);
        SnapshotItems numbering = new(plan.SnapshotId, Host.Primary.Epoch);
        List<PooledBuffer> items = [];
        for (bool more = true; more;)
        {
            more = payload.Scan(entriesMax: 256, bytesMax: 1 << 20);
            while (payload.TryTakeChunk(out PooledBuffer? chunk))
            {
                items.Add(numbering.CopiedPiece(chunk.Span));
                chunk.Release();
            }
        }

        items.Add(numbering.End(payload.Entries));
        return items;
    }
}
