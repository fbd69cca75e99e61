using Grid.Replication.Demotion;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>The outcome of a shard record write.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum RecordOutcome
{
    /// <summary>The proposed record was stored.</summary>
    Written,

    /// <summary>Another writer changed the record, so the proposed record will never be stored.</summary>
    Conflict,
}

/// <content>Forwards membership and shard record events to <see cref="InSyncSet"/>, and writes its proposals.</content>
public sealed partial class ShardPrimary
{
    private readonly InSyncSet _inSync;

    /// <summary>The last known shard record.</summary>
    public ShardRecord Record => _inSync.Record;

    /// <summary>The proposed record whose write is in flight, if any.</summary>
    public ShardRecord? ProposedRecord => _inSync.Proposed;

    /// <summary>The latest demotion that this silo knows, if any. A change takes effect with the next tick.</summary>
    internal LatestDemotion? Demotion
    {
        get => _inSync.Demotion;
        set => _inSync.Demotion = value;
    }

    /// <summary>Returns the replicas that must hold a mutation before it is committed.</summary>
    public IReadOnlyList<CopyName> RequiredMembers() => _inSync.Required;

    /// <summary>Whether the log has mutations after the term's barrier.</summary>
    private bool HasWrites => LogEnd > _term.EpochStart;

    /// <summary>The offset that a replica must have acknowledged to join the in-sync set.</summary>
    private long MustHave => Math.Max(Committed, _term.EpochStart);

    /// <summary>Handles a change in the set of live silos.</summary>
    public void OnSilosChanged(IReadOnlyCollection<string> alive, Instant now)
    {
        if (!IsStillPrimary())
            return;
        _hasActivity = true;
        _inSync.OnSilosChanged(alive);
        foreach (PrimaryLink link in _links.Where(link => !_inSync.Alive.Contains(link.Silo)).ToArray())
            EndLink(link, LinkEndReason.SiloDead, "its silo is dead or suspended", now);
        ForgetDeadSilos();
        UpdateInSync(now);
        AskForReplicas(now);
    }

    /// <summary>
    /// Records that a majority of the live silos, including this one, responded to requests sent at or after <paramref name="atMs"/>. Call
    /// this on every tick.
    /// </summary>
    /// <param name="atMs">A time on the <see cref="Instant.MonotonicMs"/> clock, from <see cref="SiloContacts"/>. It may be earlier than
    /// the previous value.</param>
    /// <param name="now">The current time.</param>
    public void OnMajorityAnswered(long atMs, Instant now) => _inSync.OnMajorityAnswered(atMs, now);

    /// <inheritdoc cref="InSyncSet.NeedsMajority"/>
    internal bool NeedsMajority(Instant now) => _inSync.NeedsMajority(now);

    /// <summary>Handles the outcome of <see cref="IPrimaryOutput.WriteRecord"/>.</summary>
    /// <param name="outcome">The outcome of the write.</param>
    /// <param name="current">The record that is now stored.</param>
    /// <param name="now">The current time.</param>
    public void OnRecordWritten(RecordOutcome outcome, ShardRecord current, Instant now)
    {
        if (!IsStillPrimary() || _inSync.Proposed is null)
            return;
        if (current.Epoch != _epoch || current.Primary != _copy.Name)
        {
            StepDown($"Shard {_copy.Shard} has another primary: {current}.");
            return;
        }

        _hasActivity = true;
        _inSync.Know(current, proposed: null);
        _copy.Observe(_epoch, current.Version);
        if (outcome == RecordOutcome.Written)
            _output.Report(PrimaryEvent.InSyncChanged, _copy.Name.Silo, $"{current}");
        foreach (CopyName member in current.Members)
            _retention.Forget(member.Silo);
        foreach (PrimaryLink link in _links.ToArray())
        {
            if (link.Phase == LinkPhase.Leaving && !Record.Knows(link.Request.Copy))
                _fullSyncs.Enter(link, now);
        }

        AdvanceCommitted(now);
        _replies.ReleasePersisted(now);
        AdvanceHandOver(now);
        UpdateInSync(now);
    }

    private void ForgetDeadSilos()
    {
        foreach (string silo in _targets.Asked.Concat(_endedAttach.Keys).Concat(_retention.Known).Where(silo => !_inSync.Alive.Contains(silo)).ToArray())
        {
            _targets.ForgetAsked(silo);
            _endedAttach.Remove(silo);
            _retention.Forget(silo);
        }
    }

    /// <summary>Writes a new record if the in-sync set no longer matches the state of the links.</summary>
    private void UpdateInSync(Instant now)
    {
        if (_down || IsSealed || _inSync.Propose(MustHave, HasWrites, _entropy, now) is not { } next)
            return;

        // The required set changed, and with it the lease expiry.
        NoteFreshness(now);
        _output.WriteRecord(next);
    }

    /// <summary>Returns whether a replicated write can be accepted.</summary>
    private bool EnoughToWrite(Instant now)
    {
        if (!_inSync.IsWritable(now))
            return false;

        // Update the record now instead of at the next tick.
        if (_inSync.TakeFirstWrite())
            UpdateInSync(now);
        return true;
    }
}
