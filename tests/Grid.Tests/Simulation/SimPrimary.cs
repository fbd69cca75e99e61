using Grid.Formats.Transactions;
using Grid.Node.Primaries;
using Grid.Replication.Copies;
using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Tests.Simulation.Pairs;
using Grid.Transport;

namespace Grid.Tests.Simulation;

/// <summary>Owns a real <see cref="ShardHost"/> as a shard's grain does: it provides the turns and executes the effects.</summary>
internal sealed partial class SimPrimary : IShardOwner, IWorkQueue, IFlushable, IDisposable
{
    private readonly Slot _slot;
    private readonly World _world;
    private readonly Oracle _oracle;
    private readonly SimWorker _worker;
    private readonly PairLinks? _pairLinks;
    private readonly Dictionary<string, Pipe> _commands = [];
    private readonly Dictionary<string, Pipe> _snapshots = [];
    private readonly Dictionary<(string, long), ReplicaCapabilities> _attached = [];
    private readonly Dictionary<string, PieceStream> _sendings = [];
    private readonly Dictionary<long, byte[]> _files = [];
    private readonly Dictionary<int, long> _heardAtMs = [];
    private readonly HashSet<long> _corruptFiles = [];
    private readonly Queue<IThreadPoolWorkItem> _turns = new();
    private readonly List<ReplyToken> _submitted = [];
    private HashSet<string> _avoided = [];
    private bool _isOnTurn;
    private long _lastTurnUs;
    private bool _gone;
    private long _lastOffset = long.MaxValue;

    public SimPrimary(Slot slot, ShardCopy copy, long token, ShardRecord record)
    {
        _slot = slot;
        _world = slot.Silo.World;
        _oracle = _world.Oracles[slot.Shard];
        Copy = copy;
        Token = token;
        Options = slot.Silo.PrimaryOptions;
        _worker = new SimWorker(this);
        _pairLinks = Silo.Pairs is { } pairs ? new PairLinks(this, pairs) : null;
        Host = Silo.Front.Node.CreatePrimary(copy, token, record, this, SimCommands.Host, turns: this, _worker);
    }

    public ShardHost Host { get; }

    public ShardPrimary Core => Host.Primary;

    public ShardCopy Copy { get; }

    public long Token { get; }

    public PrimaryOptions Options { get; private set; }

    public SimSilo Silo => _slot.Silo;

    /// <summary>The snapshot in progress.</summary>
    public SnapshotJob? Job { get; private set; }

    /// <summary>Whether a snapshot is being taken, a saved one is being sent, or a delta sync is running.</summary>
    public bool IsSyncing =>
        Job is not null || Core.Links.Any(link => link.Phase == LinkPhase.Syncing && (link.GetsDelta || _files.ContainsKey(link.SnapshotId)));

    public Instant Now => _world.Now(Silo);

    /// <summary>Whether the primary knows that its own silo is draining.</summary>
    public bool IsDraining => _avoided.Contains(Silo.Name);

    /// <summary>The number of handovers that were aborted in this term.</summary>
    public int AbortedHandOvers { get; private set; }

    /// <summary>The number of snapshots that were aborted in this term, because they retained too much.</summary>
    public int AbortedSnapshots { get; private set; }

    private long MajorityAtMs => Silo.Contacts.MajorityAtMs(Silo.Working, Silo.Name, Now.MonotonicMs);

    /// <summary>Returns whether a silo is demoted, as far as this primary knows.</summary>
    public bool FindsDemoted(string silo) => Core.Targets.Standings.Demoted.Contains(silo);

    /// <summary>Returns whether the link to a copy is healthy. Any other copy may be timing out at this moment.</summary>
    public bool FindsWell(CopyName member) => Core.Links.Any(link =>
        link.Copy == member && link.Phase != LinkPhase.Leaving && Now.MonotonicMs - link.AcknowledgedAtMs < Options.ReplicaTimeoutMs);

    public void Start()
    {
        _oracle.OnTermBegins(this);
        Turn(() =>
        {
            Core.ConnectShards(new ShardMessages(this));
            if (Silo.Control is { } control)
                control.Start(this);
            else
                Core.Start(Silo.Working, Now);
        });
        if (!Core.IsDown)
            Silo.Front.Shards.Add(Host);
        if (Silo.Suspended.Contains(Silo.Name))
            StepDown("the silo is suspended");
    }

    /// <summary>Ticks the primary, on a turn or, if it is steady, on the timer's thread. Only a turn has completed its effects.</summary>
    public void Tick()
    {
        bool triesInline = !_gone && Silo.Control is null && _world.Random.Chance(0.3);
        if (!_gone && !(triesInline && Host.TryInline(static (primary, owner, _) => owner.TryTick(primary), this)))
            AsTurn(TickOnTurn);
    }

    public void OnSilosChanged() => Turn(() =>
    {
        HashSet<string> working = Silo.Working;
        _oracle.ForgetBudgetsExcept(Core.Epoch, working);
        Core.OnSilosChanged(working, Now);
    });

    public void StepDown(string reason) => Turn(() => Core.StepDown(reason));

    /// <summary>It was deposed during a pause: anything that it appends now costs its copy a full sync.</summary>
    public void ExpectNoAppends()
    {
        _world.Count("DeposedWhilePaused");
        _lastOffset = Core.LogEnd;
    }

    public void OnAttach(AttachRequest request, Action<AttachAnswer> respond)
    {
        if (_gone || Core.IsDown)
        {
            respond(AttachAnswer.NotPrimary);
            return;
        }

        Turn(() =>
        {
            _attached[(request.Copy.Silo, request.Attach)] = request.Capabilities;
            ExpireBacklog();
            long? expected = _oracle.WhereToContinue(this, request);
            AttachAnswer answer = Core.OnAttach(request with { AcceptsSharedLink = _pairLinks is not null }, Now);
            if (answer == AttachAnswer.Accepted)
                _oracle.OnAttached(this, request, expected);
            respond(answer);
        });
    }

    public void OnAcknowledged(Acknowledgement acknowledgement) => Host.Acknowledge(acknowledgement);

    /// <summary>Delivers a message of a transaction.</summary>
    public void Receive(byte[] message)
    {
        if (_gone)
            return;
        _heardAtMs[TransactionMessage.Read(message).Sender] = Now.MonotonicMs;
        Host.Receive(message);
    }

    /// <summary>Returns the time since the last message of a transaction arrived from a shard, or null if none has.</summary>
    public long? SilenceMsOf(int shard) => _heardAtMs.TryGetValue(shard, out long atMs) ? Now.MonotonicMs - atMs : null;

    public void OnPersisted() => Host.Persisted();

    /// <summary>Requests a handover, as an operator or the balancer does.</summary>
    /// <returns>The reason for an immediate refusal, or null.</returns>
    public string? HandOver(string silo)
    {
        string? obstacle = null;
        Turn(() => obstacle = Core.HandOver(silo, Now));
        return obstacle;
    }

    /// <summary>Sets the desired placement of the replicas.</summary>
    public void Want(string[] silos) => Turn(() => Core.Want(silos, Now));

    /// <summary>Sets the silos that are draining.</summary>
    public void Avoid(string[] silos) => Turn(() =>
    {
        _avoided = [.. silos];
        UpdateStandings();
    });

    /// <summary>Executes a grain call.</summary>
    public void Execute(ReadOnlySpan<byte> request, Action<byte[]> answer)
    {
        if (_gone)
            return;
        if (_submitted.Count % 16 == 15)
            _submitted.RemoveAll(static token => token.IsAnswered);
        _submitted.Add(new SimToken(_world.Random.Chance(0.5), answer));
        Host.Submit(_submitted[^1], SimFront.HandOver(request));
    }

    /// <summary>Reports that the snapshot was sent to the given members, or that it failed.</summary>
    public void SnapshotEnded(SnapshotJob job, IReadOnlyList<SnapshotMember> served, bool failed)
    {
        if (Job == job)
            Job = null;
        SparesWhoIsOnline(() =>
        {
            if (failed && _world.Plan.Broken.HasFlag(RuntimeBug.FailsWholeCohort))
                served = job.Plan.Members;
            foreach (SnapshotMember member in served)
            {
                if (failed)
                    Core.OnLinkFailed(member.Silo, member.Attach, "the snapshot was not sent to its end", Now);
                else
                    Core.OnSnapshotSent(member.Silo, member.Attach, Now);
            }

            Core.OnSnapshotEnded(job.Plan.SnapshotId, failed, Now);
        });
    }

    /// <summary>Reports that the snapshot file is complete.</summary>
    public void SnapshotSaved(SnapshotJob job, byte[] file, long entries)
    {
        if (Job == job)
            Job = null;
        _files[job.Plan.SnapshotId] = file;
        if (job.IsFileCorrupt)
            _corruptFiles.Add(job.Plan.SnapshotId);
        Turn(() => Core.OnSnapshotSaved(job.Plan.SnapshotId, file.Length, entries, Now));
    }

    public void SyncPermitted(long request) => Turn(() => Core.OnSyncPermitted(request, Now));

    /// <summary>Changes the settings of the running primary.</summary>
    public void Reconfigure(PrimaryOptions options) => Turn(() =>
    {
        Dictionary<string, (long Attach, bool Stays)> before = Core.Links.ToDictionary(link => link.Silo, link => (link.Attach, Oracle.StaysWith(link, options)));
        Options = options;
        Core.Reconfigure(options, Now);
        _oracle.AfterChange(this, before);
    });

    public void SnapshotSent(string silo, long attach) => Turn(() => Core.OnSnapshotSent(silo, attach, Now));

    public void ItemSent(string silo, long attach) => Turn(() => Core.OnSent(silo, attach, Now));

    public void LinkFailed(string silo, long attach, string reason) => Turn(() => Core.OnLinkFailed(silo, attach, reason, Now));

    public void MemberFailed(string silo, long attach, string reason) => SparesWhoIsOnline(() => Core.OnMemberFailed(silo, attach, reason, Now));

    /// <summary>Simulates the silo's death, without notifying any peer.</summary>
    public void Dispose()
    {
        _gone = true;
        if (_worker.IsBusy)
            Core.AbortCall();
        Silo.Front.Shards.Remove(Host);
        foreach (Pipe pipe in _commands.Values.Concat(_snapshots.Values))
            pipe.Clear();
        if (Silo.Up)
            _pairLinks?.CloseAll();
        Job?.Dispose();
        Silo.Places.Release(this);
    }

    /// <summary>Runs a snapshot callback and checks that members that have loaded the snapshot keep their links.</summary>
    private void SparesWhoIsOnline(Action action) => Turn(() =>
    {
        (string Silo, long Attach)[] online = [.. Core.Links.Where(link => link.Phase == LinkPhase.Online).Select(link => (link.Silo, link.Attach))];
        action();
        _oracle.AfterSnapshot(this, online);
    });

    private void TickOnTurn()
    {
        if (Host.IsBlocked)
        {
            Host.KeepAlive(MajorityAtMs);

            // The oracle does not check this tick, because the events that it knows of may still be parked behind it.
            Host.ParkTick(() => Host.Run(static (_, owner, _) => owner.RunTick(), this));
            return;
        }

        Host.Run(
            static (_, owner, _) =>
            {
                owner.RunTick();
                owner._oracle.AfterTick(owner);
            },
            this);
    }

    private bool TryTick(ShardPrimary primary) => primary.TryTickLightly(Now) || (primary.IsSteady && RunTick());

    private bool RunTick()
    {
        if (Silo.Control is { } control)
        {
            control.Tick(this);
            return true;
        }

        if (Silo.Demoted != Core.Targets.Standings.Slow)
            UpdateStandings();
        Core.AreReplicasUnread = Core.Record.Epoch % 2 == 0;
        Core.OnMajorityAnswered(MajorityAtMs, Now);
        Core.Tick(Now);
        return true;
    }

    /// <summary>Runs a step of the primary. The current event is a turn of the grain.</summary>
    private void Turn(Action step) => AsTurn(() => Host.Run(static (_, step, _) => step(), step));

    private void AsTurn(Action turn)
    {
        if (_gone)
            return;
        _world.Touch(_slot.Shard);
        _isOnTurn = true;
        turn();
        _isOnTurn = false;
    }

    /// <summary>Schedules a turn. Turns run in order, and sometimes so late that requests pile up in the inbox.</summary>
    void IWorkQueue.Queue(IThreadPoolWorkItem work)
    {
        _lastTurnUs = Math.Max(_lastTurnUs, _world.NowUs + _world.Random.Below(_world.Happens(0.1) ? 5000 : 200));
        _turns.Enqueue(work);
        _world.After(_lastTurnUs - _world.NowUs, Silo, () => AsTurn(_turns.Dequeue().Execute));
    }

    /// <summary>Returns the pipe that carries snapshot pieces to a member.</summary>
    public Pipe PipeOf(SnapshotMember member) => member.DualChannel ? SnapshotPipe(member.Silo) : CommandPipe(member.Silo);

    private Pipe CommandPipe(string silo) => Of(_commands, silo, isSnapshot: false);

    private Pipe SnapshotPipe(string silo) => Of(_snapshots, silo, isSnapshot: true);

    private Pipe Of(Dictionary<string, Pipe> pipes, string silo, bool isSnapshot)
    {
        if (!pipes.TryGetValue(silo, out Pipe? pipe))
            pipes.Add(silo, pipe = new Pipe(_world, this, _slot.Shard, silo, isSnapshot));
        return pipe;
    }

    private void UpdateStandings() => Core.Targets.Standings = new Standings([.. _avoided
        .Union(Silo.Demoted is { } demoted ? [demoted] : [])
        .Select(silo => new SiloState(silo)
        {
            IsDrained = _avoided.Contains(silo),
            Demotion = silo == Silo.Demoted ? DemotionKind.Slow : DemotionKind.None,
        })]);
}
