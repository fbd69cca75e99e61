using Grid.Formats.Operations;
using Grid.Replication.Capacity;
using Grid.Replication.CommandStream;
using Grid.Replication.Copies;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// The primary of one shard for one term, as a deterministic state machine. Its inputs are events and the current time, and its outputs are
/// calls to <see cref="IPrimaryOutput"/>. It uses no clock, no tasks and no Orleans types.
/// </summary>
/// <remarks>
/// <para>
/// <c>Execute</c> appends a write's effect to the log and applies it to the store. The command streams send it to the replicas.
/// <see cref="OnAcknowledged"/> advances the committed offset to the lowest offset in the required set, which releases the reply. Every
/// reply waits for the highest offset that it observed, so no client sees data that could still be lost.
/// </para>
/// <para>
/// The required set is the union of all in-sync sets that the shard record may hold: while a change is in flight, both the old and the new
/// set. Any copy that a later primary adopts therefore has every acknowledged mutation. The rules are in src/docs/internals/replication.md.
/// </para>
/// <para>
/// This type checks that the term continues, and passes each event to its parts in the right order. The parts own the state and the rules.
/// The constructor creates them in the order of their dependencies.
/// </para>
/// <para>Not thread-safe. The caller serializes all calls and holds the copy's lock during each.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class ShardPrimary
{
    private readonly ShardCopy _copy;
    private readonly CopyOwnership _ownership;
    private readonly IPrimaryOutput _output;
    private readonly long _epoch;
    private readonly PrimaryTerm _term;
    private readonly LinkTable _links = new();
    private readonly ClientOrder _clients;
    private readonly ReplicaTargets _targets;
    private readonly InSyncSet _inSync;
    private readonly LeaseRenewal _lease;
    private readonly WaitingReplies _replies;
    private readonly LinkSender _sender;
    private readonly PlannedHandOver _handOver;
    private readonly PauseDetector _pause;
    private readonly RecordWriter _records;
    private readonly ReplicaLinks _replicas;
    private readonly ReplicaJoins _joins;
    private readonly DrainThrottle _drain;
    private readonly WriteAdmission _admission;
    private readonly BatchExecutor _executor;
    private readonly Watchers _watchers;
    private readonly Committer _committer;
    private readonly RequestIntake _intake;
    private readonly TransactionDriver _transactions;
    private readonly BackgroundWrites _background;
    private readonly MemoryUpkeep _memory;
    private readonly RestDetector _rest;
    private Action _wake = static () => { };

    /// <summary>Creates the primary for a new term on <paramref name="copy"/>.</summary>
    /// <param name="copy">The adopted copy. It must be complete, and the record must name it as primary.</param>
    /// <param name="ownerToken">The caller's owner token for the copy.</param>
    /// <param name="record">The shard record written by the takeover.</param>
    /// <param name="options">The settings.</param>
    /// <param name="entropy">The source of randomness.</param>
    /// <param name="output">Receives the effects.</param>
    /// <exception cref="InvalidOperationException">The copy cannot be adopted under this record.</exception>
    public ShardPrimary(ShardCopy copy, long ownerToken, ShardRecord record, PrimaryOptions options, IEntropy entropy, IPrimaryOutput output)
    {
        if (copy.State != CopyState.Complete || record.Primary != copy.Name)
            throw new InvalidOperationException($"Copy {copy.Name} ({copy.State}) cannot be the primary under {record}.");
        if (record.Epoch <= copy.History.LastEpoch)
            throw new InvalidOperationException($"Epoch {record.Epoch} is not above epoch {copy.History.LastEpoch} of the copy's log.");
        _copy = copy;
        _ownership = new CopyOwnership(copy, ownerToken, record.Epoch);
        _output = output;
        _epoch = record.Epoch;
        _clients = new ClientOrder(options, copy.Sessions);
        _targets = new ReplicaTargets(copy.Shard, copy.Name.Silo, _links);
        _inSync = new InSyncSet(record, _links, _targets) { Options = options, OwnCopy = copy };
        _term = new PrimaryTerm(copy, _inSync, output, entropy) { Options = options };
        _lease = new LeaseRenewal(_term);
        _inSync.LeaseChanged = _lease.LimitFreshness;
        _replies = new WaitingReplies(_term);
        _sender = new LinkSender(_term, _links, _replies);
        _handOver = new PlannedHandOver(_term, _links, _replies, _sender);
        _pause = new PauseDetector(_term);
        _records = new RecordWriter(_term, _handOver, _lease, entropy);
        _replicas = new ReplicaLinks(_term, _links, _targets, _sender, _lease, _records, entropy);
        _joins = new ReplicaJoins(_term, _links);
        _drain = new DrainThrottle(_term, _links, _targets, _replicas.Retention, _joins);
        _admission = new WriteAdmission(_term, _replicas, _records, _joins, _drain);
        _executor = new BatchExecutor(_term, _links, _replies, _clients, _admission);
        _watchers = new Watchers(_term);
        _committer = new Committer(_term, _joins, _executor.Entries, _replies, _watchers);
        _intake = new RequestIntake(_term, _clients, _executor, _replies, _watchers, _committer, _handOver, _pause);
        _transactions = new TransactionDriver(_term, _executor, _replies, _watchers, _committer, _sender, _handOver, _pause);
        _background = new BackgroundWrites(_term, _executor, _admission, _committer, _sender, _handOver);
        _memory = new MemoryUpkeep(_term, _links, _replicas, _executor);
        _rest = new RestDetector(_term, _links, _executor, _replies, _clients, _handOver, _replicas.FullSyncs);
    }

    /// <summary>The term's epoch.</summary>
    public long Epoch => _epoch;

    /// <summary>The offset up to which every member of the required set holds the log.</summary>
    public long Committed => _term.Committed;

    /// <summary>The offset of the last mutation.</summary>
    public long LogEnd => _copy.Log.EndOffset;

    /// <summary>Whether the term is over. After that, calls have no effect.</summary>
    public bool IsDown => _term.IsOver;

    /// <summary>Whether requests are being held for a handover.</summary>
    public bool IsSealed => _handOver.IsSealed;

    /// <summary>Whether <see cref="Start"/> has run. Until then, the primary knows no live silo and has not applied its tail.</summary>
    internal bool HasStarted => _term.EpochStart > 0;

    /// <summary>Whether the term continues, and the copy has neither a new owner nor a higher epoch.</summary>
    internal bool OwnsCopy => !_term.IsOver && _ownership.IsValid();

    /// <summary>Whether the term is not ending and no handover is in progress that a reply could advance.</summary>
    internal bool IsSteady => OwnsCopy && !_handOver.IsPending;

    /// <inheritdoc cref="RestDetector.Rests"/>
    internal bool Rests => _rest.Rests && !_transactions.HasUnsentResolution;

    /// <summary>Makes the shard share its limits with the others in a ledger. Call this before <see cref="Start"/>.</summary>
    /// <param name="ledger">The silo's ledger.</param>
    /// <param name="wake">Schedules a <see cref="Tick"/> without waiting for it. Any thread can call it.</param>
    internal void ShareLimits(CapacityLedger ledger, Action wake) => (_term.Ledger, _wake) = (ledger, wake);

    /// <summary>
    /// Starts the term. Applies the adopted tail and appends the barrier. The tail stays uncommitted until the in-sync set acknowledges it
    /// in this epoch.
    /// </summary>
    /// <param name="aliveSilos">The live silos, including this one.</param>
    /// <param name="now">The current time.</param>
    public void Start(IReadOnlyCollection<string> aliveSilos, Instant now)
    {
        TermStart.AdoptCopy(_term);
        _copy.Store.Memory.UseClock.AdvanceTo(now.UnixMs);
        _term.Account = _term.Ledger.Join(_copy.Shard, _epoch, _wake);
        _executor.Keyspaces.RestoreKeyspaces();
        TermStart.AppendBarrier(_term);
        Transactions.Restore(now);
        Stores.Restore(now);
        _output.Report(PrimaryEvent.ReignBegan, _copy.Name.Silo, $"epoch {_epoch} from offset {_term.EpochStart}, {Record}");
        _pause.Start(now);
        _inSync.Begin(now.MonotonicMs);
        OnSilosChanged(aliveSilos, now);
        _committer.Advance(now);
        _replicas.Retention.Trim(Committed);
        _lease.RenewIfDue(now);
    }

    /// <summary>Runs the timed work. Call this about every 50 ms, or every 250 ms while the shard is idle.</summary>
    public void Tick(Instant now)
    {
        if (!IsStillPrimary())
            return;
        bool hasUpkeep = _rest.TakeUpkeep(now);
        _term.HasActivity = false;
        _copy.Store.Memory.UseClock.AdvanceTo(now.UnixMs);
        _pause.OnTick(now);
        _lease.RenewIfDue(now);
        _lease.NoteFreshness(now);
        if (hasUpkeep)
            _replicas.Tick(now);
        _replies.ReleaseLeased(now);
        ResumeWhenConfirmed(now);
        _watchers.Answer(now);
        _committer.Tick(now);
        _drain.Tick(now);
        _replicas.FullSyncs.MustFinish = _inSync.AreAllDraining;
        OnPersisted(now);
        if (_term.IsOver)
            return;
        _replies.Tick(now);
        _records.UpdateInSync(now);
        if (!_pause.IsUnconfirmed(now))
        {
            _background.Tick(now);
            _transactions.TickStores(now);
            _transactions.Tick(now);
        }

        _intake.Tick(now);
        if (hasUpkeep)
            _memory.Tick(now);
        _sender.SendHeartbeats(now);
        if (hasUpkeep)
            _replicas.AskForReplicas(now);
        _rest.OnTick();
    }

    /// <summary>
    /// Takes the place of a <see cref="Tick"/> if the shard has only replicated a few writes since the last one. It then needs the timed
    /// work no more often than an idle shard, except that replicas with readers must learn of the last commit, and that
    /// transactions have timers.
    /// </summary>
    /// <returns>False if the caller must call <see cref="Tick"/>.</returns>
    internal bool TryTickLightly(Instant now)
    {
        if (!IsSteady || !_rest.AllowsLightTick(_pause.TickedAtMs, now))
            return false;
        _copy.Store.Memory.UseClock.AdvanceTo(now.UnixMs);
        _transactions.Tick(now);
        if (!AreReplicasUnread)
            _sender.SendLastCommit(now);
        _rest.OnLightTick();
        return true;
    }

    /// <summary>
    /// Applies new settings. A link whose compression would change is closed and resumes with a partial resync. A syncing link does so
    /// after it has loaded. Other links are unaffected.
    /// </summary>
    /// <param name="options">The new settings. The limits on client ordering do not change.</param>
    /// <param name="now">The current time.</param>
    public void Reconfigure(PrimaryOptions options, Instant now)
    {
        if (!IsStillPrimary())
            return;
        _term.HasActivity = true;
        if (options.LeaseMs != _term.Options.LeaseMs)
            _inSync.RenewLeaseSoon();
        _term.Options = _inSync.Options = options;
        _lease.LimitFreshness();
        _executor.Keyspaces.BoundAll();
        _replicas.OnOptionsChanged(now);
        _records.UpdateInSync(now);
        _replicas.AskForReplicas(now);
    }

    /// <summary>Starts a handover to the in-sync copy on a silo. <see cref="IPrimaryOutput.EndHandOver"/> reports the outcome.</summary>
    /// <returns>The reason why the handover cannot start, or null if it started.</returns>
    public string? HandOver(string silo, Instant now)
    {
        if (!IsStillPrimary())
            return $"Shard {_copy.Shard} has another primary.";
        if (_handOver.Begin(silo, now) is { } refusal)
            return refusal;
        _committer.Advanced = AdvanceHandOver;
        AdvanceHandOver(now);
        return null;
    }

    /// <summary>Ends the term, for example because the copy has a new owner, the silo is draining, or a higher epoch exists.</summary>
    public void StepDown(string reason)
    {
        if (_term.IsOver)
            return;
        _copy.FreshUntilMs = long.MinValue;
        _term.IsOver = true;
        _clients.RefuseAll((token, _) => _output.Reply(token, ReplyHeader.Refusal(BatchStatus.NotPrimary, 0, reason)));
        _replies.RefuseAll(reason);
        _executor.Close(reason);
        Transactions.Coordinator.RefuseAll(reason);
        _term.Ledger.Leave(_term.Account);
        _handOver.Cancel(reason);
        _intake.RefuseAll(reason);
        _replicas.Close();
        _output.StepDown(reason);
    }

    private void AdvanceHandOver(Instant now)
    {
        switch (_handOver.Advance(_transactions.HasOpenTransactions, now))
        {
            case HandOverOutcome.Surrendered:
                StepDown(_handOver.SurrenderDetails);
                break;
            case HandOverOutcome.Aborted:
                _committer.Advanced = null;
                _intake.Held.ExecuteAll(this, now);
                break;
        }
    }

    private void ResumeWhenConfirmed(Instant now)
    {
        if (_pause.TryResume(now))
            _intake.Held.ExecuteAll(this, now);
    }

    /// <summary>Returns whether the term continues. Steps down if the primary has lost its <see cref="CopyOwnership"/>.</summary>
    private bool IsStillPrimary()
    {
        if (_term.IsOver)
            return false;
        if (_ownership.IsValid())
            return true;
        StepDown(_ownership.DescribeLoss());
        return false;
    }
}
