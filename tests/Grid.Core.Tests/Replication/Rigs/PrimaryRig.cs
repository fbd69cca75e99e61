using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication.Rigs;

/// <summary>An item that a primary sent.</summary>
internal sealed record SentItem(string Silo, LinkItem Head, byte[] Body);

/// <summary>A single primary on silo "a". The test simulates all its peers.</summary>
internal sealed class PrimaryRig : IPrimaryOutput, IWaitObserver
{
    public static readonly Guid Lineage = new(1, 2, 3, new byte[8]);

    private readonly Dictionary<string, AttachRequest> _attached = [];
    private readonly Dictionary<string, long> _persisted = [];
    private readonly SimRandom _random = new(42);
    private long _attaches;

    public PrimaryRig(PrimaryOptions? options = null, ShardCopy? copy = null, ShardRecord? record = null, params string[] others)
        : this(options, copy, record, others, beforeStart: null)
    {
    }

    public PrimaryRig(PrimaryOptions? options, ShardCopy? copy, ShardRecord? record, string[] others, Action<ShardPrimary>? beforeStart)
    {
        Options = options ?? new PrimaryOptions { Replicas = 2 };
        Copy = copy ?? NewCopy("a");
        ShardRecord before = record ?? ShardRecord.Fresh(0, Lineage, Guid.NewGuid());
        record = record?.Epoch > 0 ? record : before.WithPrimary(Copy.Name, 1, [], _random.NextGuid());
        Token = Copy.TakeOwnership();
        Core = new ShardPrimary(Copy, Token, record, Options, _random, this);
        Alive = ["a", .. others.Length == 0 ? ["b", "c", "d"] : others];
        beforeStart?.Invoke(Core);
        Core.Start(Alive, Now);
        InTouch = true;
    }

    public PrimaryOptions Options { get; }

    public ShardCopy Copy { get; }

    public long Token { get; }

    public ShardPrimary Core { get; }

    public List<string> Alive { get; }

    public long Ms { get; private set; } = 1000;

    /// <summary>The number of times that a complete copy was too far behind for the backlog.</summary>
    public int BacklogMisses { get; private set; }

    /// <summary>The size of the mutations that the primary has reported, before and after compression.</summary>
    public (long Raw, long Wire) MutationBytes { get; private set; }

    public Instant Now => new(Ms, 1_700_000_000_000 + Ms) { WallAheadMs = WallAheadMs, GapAtMs = GapAtMs };

    public long GapAtMs { get; set; }

    /// <summary>How far the wall clock is ahead of the expiry clock, as after a clock adjustment.</summary>
    public long WallAheadMs { get; set; }

    public List<SentItem> Sent { get; } = [];

    public ShardRecord? Writing { get; private set; }

    public SnapshotPlan? Snapshot { get; private set; }

    public List<(SavedSnapshot Saved, SnapshotMember Member)> SavedSent { get; } = [];

    /// <summary>Whether the silo is in contact with enough other silos.</summary>
    public bool InTouch
    {
        set => MajorityAtMs = value ? long.MaxValue / 2 : long.MinValue / 4;
    }

    /// <summary>The time since which a majority of silos has responded.</summary>
    public long MajorityAtMs
    {
        set => Core.OnMajorityAnswered(value, Now);
    }

    /// <summary>Whether the silo has a free sync permit.</summary>
    public bool HasPlace { get; set; } = true;

    /// <summary>Whether the primary is waiting for a sync permit.</summary>
    public bool WantsPlace { get; private set; }

    /// <summary>The number of the primary's last permit request.</summary>
    public long PlaceRequest { get; private set; }

    /// <summary>Whether the primary holds a sync permit.</summary>
    public bool HoldsPlace { get; private set; }

    /// <summary>Whether the copies grant leases.</summary>
    public bool CopiesGrant { get; set; } = true;

    public List<(LeaseRequest Request, CopyName Copy)> Asked { get; } = [];

    public List<long> Cancelled { get; } = [];

    /// <summary>Called when a snapshot is canceled.</summary>
    public Action<long>? WhenCancelled { get; set; }

    /// <summary>Called when the link of a snapshot member ends.</summary>
    public Action<string>? WhenAbandoned { get; set; }

    public List<string> Started { get; } = [];

    public List<string> Abandoned { get; } = [];

    public List<(PrimaryEvent What, string Silo, string Details)> Events { get; } = [];

    public string? SteppedDown { get; private set; }

    /// <summary>Whether the streams accept items.</summary>
    public bool StreamsTake { get; set; } = true;

    public static ShardCopy NewCopy(string silo, CopyState state = CopyState.Complete) =>
        new(0, new CopyName(silo, Guid.NewGuid()), new PagePool()) { State = state, Lineage = Lineage };

    public Ticket Do(params Op[] operations) => Do(WriteDurability.Replicated, operations);

    public Ticket Do(WriteDurability durability, params Op[] operations)
    {
        PooledBuffer request = Requests.Build(operations, durability);
        return Execute(request);
    }

    /// <summary>Executes a batch with a sequence number in its client's order.</summary>
    public Ticket DoInOrder(long number, Op operation, long epoch = 1, long acknowledgedBelow = 0, ulong client = 7) =>
        Execute(Requests.Build([operation], number: number, epoch: epoch, acknowledgedBelow: acknowledgedBelow, client: client));

    public Ticket Execute(PooledBuffer request)
    {
        Ticket ticket = new();
        Core.Execute(ticket, request, Now);
        request.Release();
        Core.Flush(Now);
        Pump();
        return ticket;
    }

    /// <summary>Attaches a replica. By default, its log equals the primary's.</summary>
    public AttachAnswer Attach(string silo, ReplicaCapabilities capabilities = ReplicaCapabilities.Lz4 | ReplicaCapabilities.DualChannel, Func<AttachRequest, AttachRequest>? change = null)
    {
        AttachRequest request = new()
        {
            Shard = 0,
            Copy = _attached.TryGetValue(silo, out AttachRequest? before) ? before.Copy : new CopyName(silo, _random.NextGuid()),
            NextCopyId = _random.NextGuid(),
            Attach = ++_attaches,
            Capabilities = capabilities,
            Complete = true,
            LogEnd = Copy.Log.EndOffset,
            Applied = 0,
            History = [.. Copy.History.Starts],
            Lineage = Lineage,
            EpochSeen = Core.Epoch,
        };
        request = change?.Invoke(request) ?? request;
        AttachAnswer answer = Core.OnAttach(request, Now);
        if (answer == AttachAnswer.Accepted)
            _attached[silo] = request;
        Pump();
        return answer;
    }

    /// <summary>Attaches a replica that has no data.</summary>
    public AttachAnswer AttachEmpty(string silo, ReplicaCapabilities capabilities = ReplicaCapabilities.Lz4 | ReplicaCapabilities.DualChannel) =>
        Attach(silo, capabilities, request => request with { Complete = false, LogEnd = 0, History = [], Lineage = Guid.Empty });

    public AttachRequest Request(string silo) => _attached[silo];

    /// <summary>Returns the copy whose acknowledgements count on the link to a silo.</summary>
    public CopyName CopyOn(string silo) => Core.Links.First(link => link.Silo == silo).Copy;

    public void Acknowledge(string silo, long? offset = null, long? attach = null, long? epoch = null, CopyName? copy = null, long? persisted = null)
    {
        long onDisk = _persisted[silo] = persisted ?? _persisted.GetValueOrDefault(silo, -1);
        Core.OnAcknowledged(
            new Acknowledgement(0, copy ?? CopyOn(silo), epoch ?? Core.Epoch, attach ?? _attached[silo].Attach, offset ?? Copy.Log.EndOffset, 0, 0) { Persisted = onDisk }, Now);
        Pump();
    }

    /// <summary>The number of flushes that the primary requested from its own disk.</summary>
    public int PersistsAsked { get; private set; }

    /// <summary>The number of times that the primary asked for its log to be handed to the operating system.</summary>
    public int AppendsAsked { get; private set; }

    /// <summary>Reports that the operating system has the primary's whole log.</summary>
    public void Written()
    {
        Copy.Written = Copy.Log.EndOffset;
        Core.OnPersisted(Now);
        Pump();
    }

    /// <summary>Reports the primary's copy as persisted up to an offset, by default the end of the log.</summary>
    public void Persisted(long? offset = null)
    {
        Copy.Persisted = offset ?? Copy.Log.EndOffset;
        Core.OnPersisted(Now);
        Pump();
    }

    /// <summary>Completes the pending shard record write successfully.</summary>
    public void RecordLands()
    {
        ShardRecord landed = Writing ?? throw new InvalidOperationException("No write of the record is in progress.");
        Writing = null;
        Core.OnRecordWritten(RecordOutcome.Written, landed, Now);
        Pump();
    }

    public void RecordIs(ShardRecord current)
    {
        Writing = null;
        Core.OnRecordWritten(RecordOutcome.Conflict, current, Now);
        Pump();
    }

    /// <summary>Brings replicas into the in-sync set.</summary>
    public PrimaryRig With(params string[] silos)
    {
        foreach (string silo in silos)
        {
            Assert.Equal(AttachAnswer.Accepted, Attach(silo));
            Acknowledge(silo);
            RecordLands();
        }

        return this;
    }

    /// <summary>Ends the snapshot, whether it was sent to all members, failed or was canceled.</summary>
    public void SnapshotEnds(bool failed = false)
    {
        SnapshotPlan plan = Snapshot!;
        Snapshot = null;
        plan.Scan.Dispose();
        Core.OnSnapshotEnded(plan.SnapshotId, failed, Now);
        Pump();
    }

    /// <summary>Advances time with a tick every 50 ms. The named silos keep answering heartbeats.</summary>
    public void Wait(long ms, params string[] alive)
    {
        for (long end = Ms + ms; Ms < end;)
        {
            Ms = Math.Min(Ms + 50, end);
            foreach (string silo in alive)
            {
                PrimaryLink? link = Core.Links.FirstOrDefault(link => link.Silo == silo);
                if (link is not null)
                    Acknowledge(silo, link.Phase == LinkPhase.Online ? Math.Max(link.Acknowledged, 0) : -1);
            }

            Core.Tick(Now);
            Pump();
        }
    }

    /// <summary>Advances time without a tick.</summary>
    public void PassTime(long ms) => Ms += ms;

    public void SilosAre(params string[] alive)
    {
        Core.OnSilosChanged(alive, Now);
        Pump();
    }

    public IEnumerable<SentItem> To(string silo, LinkItemKind? kind = null) =>
        Sent.Where(item => item.Silo == silo && (kind is null || item.Head.Kind == kind));

    void IPrimaryOutput.Send(string silo, long attach, PooledBuffer item)
    {
        LinkItem head = LinkItem.Read(item.Span, out ReadOnlySpan<byte> body);
        Assert.Equal(attach, head.Attach);
        Sent.Add(new SentItem(silo, head, body.ToArray()));
        item.Release();
    }

    void IPrimaryOutput.Reply(object token, PooledBuffer reply)
    {
        Ticket ticket = (Ticket)token;
        Assert.Null(ticket.Answer);
        ticket.Answer = Answer.Read(reply.Span);
        ticket.Bytes?.SetResult(reply.Span.ToArray());
        reply.Release();
    }

    void IPrimaryOutput.WriteRecord(ShardRecord record)
    {
        Assert.Null(Writing);
        Writing = record;
    }

    void IPrimaryOutput.AskGrants(LeaseRequest request, IReadOnlyList<CopyName> copies) =>
        Asked.AddRange(copies.Select(copy => (request, copy)));

    public Action<RequestWaits>? WhenInspected { get; set; }

    void IWaitObserver.InspectWaits(RequestWaits waits, Instant now) => WhenInspected?.Invoke(waits);

    void IPrimaryOutput.Persist() => PersistsAsked++;

    void IPrimaryOutput.Append() => AppendsAsked++;

    void IPrimaryOutput.RequestSync(long request)
    {
        Assert.False(WantsPlace || HoldsPlace);
        WantsPlace = true;
        Assert.True(request > PlaceRequest);
        PlaceRequest = request;
    }

    void IPrimaryOutput.ReleaseSync()
    {
        Assert.True(WantsPlace || HoldsPlace);
        WantsPlace = HoldsPlace = false;
    }

    void IPrimaryOutput.CountBacklogMiss() => BacklogMisses++;

    void IPrimaryOutput.CountMutationBytes(long rawBytes, long wireBytes, bool isCrossZone) =>
        MutationBytes = (MutationBytes.Raw + rawBytes, MutationBytes.Wire + wireBytes);

    void IPrimaryOutput.UseSharedLink(string silo, long attach)
    {
    }

    void IPrimaryOutput.SendSnapshot(SavedSnapshot saved, SnapshotMember member) => SavedSent.Add((saved, member));

    void IPrimaryOutput.BeginSnapshot(SnapshotPlan plan) => Snapshot = plan;

    void IPrimaryOutput.CancelSnapshot(long snapshotId)
    {
        Cancelled.Add(snapshotId);
        WhenCancelled?.Invoke(snapshotId);
    }

    void IPrimaryOutput.StartReplica(string silo, long endedAttach) => Started.Add(silo);

    void IPrimaryOutput.AbandonLink(string silo)
    {
        Abandoned.Add(silo);
        WhenAbandoned?.Invoke(silo);
    }

    /// <summary>The outcomes of the handovers.</summary>
    public List<(CopyName Receiver, bool Surrendered, string Details)> HandedOver { get; } = [];

    void IPrimaryOutput.EndHandOver(CopyName receiver, bool surrendered, string details) => HandedOver.Add((receiver, surrendered, details));

    void IPrimaryOutput.StepDown(string reason) => SteppedDown = reason;

    void IPrimaryOutput.Report(PrimaryEvent what, string silo, string details) => Events.Add((what, silo, details));

    /// <summary>Answers the primary's requests: copies grant leases, the silo grants a permit, and the streams accept items.</summary>
    private void Pump()
    {
        if (WantsPlace && HasPlace)
        {
            (WantsPlace, HoldsPlace) = (false, true);
            Core.OnSyncPermitted(PlaceRequest, Now);
        }

        foreach ((LeaseRequest request, CopyName copy) in CopiesGrant ? Asked.ToArray() : [])
            Core.OnGranted(copy, request.Number, Now);
        Asked.Clear();
        bool more = StreamsTake;
        while (more)
        {
            more = false;
            foreach (PrimaryLink link in Core.Links.Where(link => link.Unsent.Count > 0).ToArray())
            {
                Core.OnSent(link.Silo, link.Attach, Now);
                more = true;
            }
        }
    }
}
