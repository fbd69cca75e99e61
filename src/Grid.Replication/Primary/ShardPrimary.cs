using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.CommandStream;
using Grid.Replication.Copies;
using Grid.Replication.FullSync;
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
/// <see cref="Execute"/> appends a write's effect to the log and applies it to the store. The command streams send it to the replicas.
/// <see cref="OnAcknowledged"/> advances the committed offset to the lowest offset in the required set, which releases the reply. Every
/// reply waits for the highest offset that it observed, so no client sees data that could still be lost.
/// </para>
/// <para>
/// The required set is the union of all in-sync sets that the shard record may hold: while a change is in flight, both the old and the new
/// set. Any copy that a later primary adopts therefore has every acknowledged mutation. The rules are in src/docs/internals/replication.md.
/// </para>
/// <para>
/// This type receives the events and decides their order. Its parts own the state: <see cref="PrimaryTerm"/> the log and the committed
/// offset, <see cref="BatchExecutor"/> the data, <see cref="WaitingReplies"/> the replies, <see cref="InSyncSet"/> the members and the
/// lease, and <see cref="FullSyncs"/> the snapshots.
/// </para>
/// <para>Not thread-safe. The caller serializes all calls and holds the copy's lock during each.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class ShardPrimary
{
    private readonly ShardCopy _copy;
    private readonly long _ownerToken;
    private readonly IEntropy _entropy;
    private readonly IPrimaryOutput _output;
    private readonly long _epoch;
    private readonly PrimaryTerm _term;

    private long _tickedAtMs;
    private bool _down;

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
        _ownerToken = ownerToken;
        _entropy = entropy;
        _output = output;
        _epoch = record.Epoch;
        _clients = new ClientOrder(options);
        _targets = new ReplicaTargets(copy.Shard, copy.Name.Silo, _links);
        _inSync = new InSyncSet(record, _links, _targets) { Options = options, LeaseChanged = LimitVouching };
        _retention = new LogRetention(copy.Log, _links) { Options = options };
        _fullSyncs = new FullSyncs(copy, _links, entropy, output, this) { Options = options };
        _term = new PrimaryTerm(copy, _inSync, output) { Options = options };
        _replies = new WaitingReplies(_term);
        _sender = new LinkSender(_term, _links, _replies);
        _executor = new BatchExecutor(_term, _links, _replies, _clients, this);
        _watchers = new Watchers(_term);
        _held = new HeldRequests(_term);
    }

    /// <summary>The term's epoch.</summary>
    public long Epoch => _epoch;

    /// <summary>The offset up to which every member of the required set holds the log.</summary>
    public long Committed => _term.Committed;

    /// <summary>The offset of the last mutation.</summary>
    public long LogEnd => _copy.Log.EndOffset;

    /// <summary>Whether the term is over. After that, calls have no effect.</summary>
    public bool IsDown => _down;

    /// <summary>Whether <see cref="Start"/> has run. Until then, the primary knows no live silo and has not applied its tail.</summary>
    internal bool HasStarted => _term.EpochStart > 0;

    /// <summary>
    /// Starts the term. Applies the adopted tail and appends the barrier. The tail stays uncommitted until the in-sync set acknowledges it
    /// in this epoch.
    /// </summary>
    /// <param name="aliveSilos">The live silos, including this one.</param>
    /// <param name="now">The current time.</param>
    public void Start(IReadOnlyCollection<string> aliveSilos, Instant now)
    {
        _term.Committed = Math.Min(_copy.CommittedSeen, LogEnd);

        // Stop local reads before uncommitted data becomes visible.
        _copy.FreshAtMs = long.MinValue;
        try
        {
            _copy.ApplyUpTo(_copy.Log.EndOffset);
        }
        finally
        {
            // Also when applying runs out of memory: the copy may then become a replica, and its tail is still uncommitted.
            _copy.CommittedSeen = Committed;
        }

        // This copy does not know which positions earlier primaries gave out.
        if (LogEnd > 0)
            _copy.Log.Readers.NotePosition(LogEnd);
        _copy.Observe(_epoch, Record.Version);
        _copy.Lineage = Record.Lineage;
        JoinLedger(now);
        _executor.Keyspaces.RestoreKeyspaces();
        _term.MakeRoomForBarrier();
        _term.EpochStart = _term.Append(Mutation.WriteBarrier(_copy.Log.Reserve(_epoch, 1)));

        // Everything that earlier terms acknowledged as persisted is in the adopted log.
        _inSync.Promised = _term.EpochStart;
        _copy.History.Begin(_epoch, _term.EpochStart);
        Transactions.Restore(now);
        Stores.Restore(now);
        _output.Report(PrimaryEvent.ReignBegan, _copy.Name.Silo, $"epoch {_epoch} from offset {_term.EpochStart}, {Record}");
        _tickedAtMs = now.MonotonicMs;
        _inSync.Begin(now.MonotonicMs);
        OnSilosChanged(aliveSilos, now);
        AdvanceCommitted(now);
        _retention.Trim(Committed);
        AskGrants(_inSync.TakeDueForLease(now), now);
    }

    /// <summary>Runs the timed work. Call this about every 50 ms, or every 250 ms while the shard is idle.</summary>
    public void Tick(Instant now)
    {
        if (!IsStillPrimary())
            return;
        _hasActivity = false;
        _copy.Store.Memory.UseClock.AdvanceTo(now.UnixMs);
        if (now.MonotonicMs - _tickedAtMs >= _term.Options.ReplicaTimeoutMs / 2)
            _inSync.ResetMemberTimeouts(now.MonotonicMs);
        NotePause(now);
        _tickedAtMs = now.MonotonicMs;
        AskGrants(_inSync.TakeDueForLease(now), now);
        NoteFreshness(now);
        EndSilentLinks(now);
        EndLinksThatPinTooMuch(now);
        ContinueFromArchive(now);
        _fullSyncs.CloseWindowWhenDue(now);
        _fullSyncs.DropSnapshotWhenOld(now);
        _replies.ReleaseLeased(now);
        ResumeWhenConfirmed(now);
        _watchers.Answer(now);
        if (_inSync.UpdateRecall(now))
            AdvanceCommitted(now);
        AdvanceHandOver(now);
        if (_down)
            return;
        OnPersisted(now);
        _replies.FailOverdue(now);
        UpdateInSync(now);
        if (!IsUnconfirmed(now))
        {
            ExpireSlice(now);
            ReleaseResults(now);
            EvictSlice(now);
            ContinueWaiting(now);
            TickStores(now);
            TickTransactions(now);
        }

        _fullSyncs.AbortWhenTooLarge(now);
        AnswerHoles(now);
        _retention.TrimByAge(Committed, now.MonotonicMs);
        _retention.TrimObsolete(_copy.Store, Committed, now.MonotonicMs);
        _hasActivity |= _copy.Store.Maintain(_term.Options.UpkeepSteps);
        _copy.Sampler.Large.Prune(_copy.Store, now);
        _sender.SendHeartbeats(now);
        AskForReplicas(now);
        _logEndAtTick = LogEnd;
        _appendedAtTick = _copy.Log.AppendedBytes;
    }

    /// <summary>Ends the term, for example because the copy has a new owner, the silo is draining, or a higher epoch exists.</summary>
    public void StepDown(string reason)
    {
        if (_down)
            return;
        _copy.FreshUntilMs = long.MinValue;
        _down = true;
        _clients.RefuseAll((token, _) => _output.Reply(token, ReplyHeader.Refusal(BatchStatus.NotPrimary, 0, reason)));
        _replies.RefuseAll(reason);
        _executor.Waiting.RefuseAll(reason);
        Transactions.Coordinator.RefuseAll(reason);
        _term.Ledger.Leave(_term.Account);
        _watchers.RefuseAll(reason);
        EndHandOver(reason);

        foreach (PrimaryLink link in _links)
        {
            _output.AbandonLink(link.Silo);
            link.Dispose();
        }

        _links.Clear();
        _fullSyncs.Close();
        _output.StepDown(reason);
    }

    /// <summary>
    /// Returns whether the term continues. Steps down if the owner token is void or the silo has seen a higher epoch. Without that check, a
    /// deposed primary that never writes the record would not notice, and its copy would never become a replica.
    /// </summary>
    private bool IsStillPrimary()
    {
        if (_down)
            return false;
        bool owns = _copy.IsOwnedBy(_ownerToken);
        if (owns && _copy.EpochSeen <= _epoch)
            return true;
        StepDown(owns ? $"Shard {_copy.Shard} has advanced to epoch {_copy.EpochSeen}." : "The copy was taken over by another owner.");
        return false;
    }
}
