using Grid.Formats.Links;
using Grid.Replication.CommandStream;
using Grid.Replication.FullSync;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary;

/// <summary>
/// The lifecycle of a primary's links: it asks silos for replicas, chooses how each one syncs, brings it online and closes its link. No
/// other type adds or removes a link.
/// </summary>
internal sealed class ReplicaLinks : IFullSyncLinks
{
    /// <summary>An item above this size is one large mutation, which a slow link may never deliver within the timeout.</summary>
    private const int LargeItemBytes = 1 << 20;

    private readonly Dictionary<string, long> _endedAttach = [];

    /// <summary>The offsets from which silos' partial resyncs sent a large item and made no progress.</summary>
    private readonly Dictionary<string, long> _stuckAt = [];
    private readonly PrimaryTerm _term;
    private readonly LinkTable _links;
    private readonly ReplicaTargets _targets;
    private readonly LinkSender _sender;
    private readonly LeaseRenewal _lease;
    private readonly RecordWriter _records;

    public ReplicaLinks(
        PrimaryTerm term, LinkTable links, ReplicaTargets targets, LinkSender sender, LeaseRenewal lease, RecordWriter records, IEntropy entropy)
    {
        _term = term;
        _links = links;
        _targets = targets;
        _sender = sender;
        _lease = lease;
        _records = records;
        Retention = new LogRetention(term.Copy.Log, links) { Options = term.Options, Gates = [term.WriteGate, term.FlushGate] };
        FullSyncs = new FullSyncs(term.Copy, links, entropy, term.Output, this) { Options = term.Options };
    }

    public LogRetention Retention { get; }

    public FullSyncs FullSyncs { get; }

    bool IFullSyncLinks.AreAllLinked => _targets.AreAllLinked(_term.InSync.Alive, _term.InSync.Record, _term.Options.Replicas);

    /// <summary>The number of replicas to start. Silos that are expected to return are replaced only as far as writes need that.</summary>
    private int Enough => _targets.AwaitsSilos ? Math.Min(_term.Options.MinInSync, _term.Options.Replicas) : _term.Options.Replicas;

    /// <summary>Asks silos to start replicas until there are enough.</summary>
    public void AskForReplicas(Instant now)
    {
        int enough = Enough;
        if (_targets.AreAllLinked(_term.InSync.Alive, _term.InSync.Record, enough))
            return;
        foreach (string silo in _targets.Choose(_term.InSync.Alive, _term.InSync.Record, enough))
        {
            if (!_links.TryFind(silo, out _) && _targets.TryAsk(silo, now.MonotonicMs, _term.Options.ReplicaTimeoutMs / 4))
                _term.Output.StartReplica(silo, _endedAttach.GetValueOrDefault(silo));
        }
    }

    /// <inheritdoc cref="ReplicaTargets.FindUnlinked"/>
    public string[] FindExpected() => _targets.FindUnlinked(_term.InSync.Alive, _term.InSync.Record, Enough);

    /// <summary>Opens a link and starts its sync, unless the request is outdated or the copy is not needed.</summary>
    public AttachAnswer Attach(AttachRequest request, Instant now)
    {
        if (!_term.InSync.Alive.Contains(request.Copy.Silo) || request.Copy.Silo == _term.Copy.Name.Silo)
            return AttachAnswer.Later;
        _term.ReadLeases.OnAttach(request);
        if (request.Attach <= _endedAttach.GetValueOrDefault(request.Copy.Silo))
            return AttachAnswer.Later;
        if (_term.InSync.IsSurplus(request.Copy))
            return AttachAnswer.NotWanted;
        if (_links.TryFind(request.Copy.Silo, out PrimaryLink? old))
        {
            if (old.Attach >= request.Attach)
                return AttachAnswer.Later;
            End(old, LinkEndReason.Reattached, "the replica reattached", now);
        }

        PrimaryLink link = new(request, now.MonotonicMs) { AcknowledgedAtMs = _term.InSync.LastAcknowledgedMs(request.Copy, now.MonotonicMs) };
        link.LogEndAtAttach = _term.LogEnd;
        _links.Add(link);
        FullSyncs.Suspect(request.FailedSnapshot, link.Silo, "the replica found its payload corrupt");
        string? problem = WhyNoPartialResync(request, out long common);
        link.Handoff.Open(needsSync: problem is not null, _term.Output);
        if (problem is null)
            Continue(link, common, now);
        else
            BeginFullSync(link, common, problem, now);

        // The silo's previous copy is gone, so remove it now instead of blocking commits until it times out.
        if (_term.InSync.Record.Members.Any(member => member.Silo == link.Silo && member != link.Request.Copy))
            _records.UpdateInSync(now);
        return AttachAnswer.Accepted;
    }

    /// <summary>Records a replica's progress on its link.</summary>
    /// <returns>False if the acknowledgement cannot count toward a commit.</returns>
    public bool Acknowledge(PrimaryLink link, in Acknowledgement acknowledgement, Instant now)
    {
        if (link.Attach != acknowledgement.Attach)
            return false;
        link.ReceivedAtMs = now.MonotonicMs;
        link.KeptBytes = acknowledgement.Kept;
        if (acknowledgement.Memory != MemoryPressure.None || _term.Ledger.HasCrowdedPeer)
            _term.Ledger.NotePressure(link.Silo, acknowledgement.Memory);
        link.AskedAtMs = Math.Max(link.AskedAtMs, acknowledgement.SentAtMs);
        if (acknowledgement.Offset < 0 || link.Copy != acknowledgement.Copy || !link.Pins)
            return false;
        if (acknowledgement.Offset >= link.NextOffset)
        {
            End(link, LinkEndReason.Misbehaved, $"it acknowledged {acknowledgement.Offset}, which was never sent to it", now);
            return false;
        }

        link.AcknowledgedAtMs = now.MonotonicMs;
        link.Applied = Math.Max(link.Applied, acknowledgement.Applied);
        link.Acknowledged = Math.Max(link.Acknowledged, acknowledgement.Offset);
        NoteDisk(link, acknowledgement);
        if (acknowledgement.WantsReadLease)
            _term.ReadLeases.OnRequested(link, acknowledgement, now);

        // A replica on a suspended silo goes online with its first acknowledgement after the suspension.
        if (link.Phase == LinkPhase.Syncing && (!_term.InSync.Alive.Contains(link.Silo) || !GoOnline(link, now)))
            return false;
        link.Handoff.OnAcknowledged(_term.Output);
        return true;
    }

    /// <summary>Starts the full syncs that waited until the record no longer listed their copies.</summary>
    public void OnRecordChanged(Instant now)
    {
        ShardRecord record = _term.InSync.Record;
        foreach (CopyName member in record.Members)
            Retention.Forget(member.Silo);
        foreach (PrimaryLink link in _links)
        {
            if (link.Phase == LinkPhase.Leaving && !record.Knows(link.Request.Copy))
                FullSyncs.Enter(link, now);
        }
    }

    /// <summary>Applies the term's new settings.</summary>
    public void OnOptionsChanged(Instant now)
    {
        Retention.Options = _term.Options;
        FullSyncs.Options = _term.Options;
        foreach (PrimaryLink link in _links)
            RenegotiateIfNeeded(link, now);
        FullSyncs.CloseWindowWhenDue(now);
    }

    /// <summary>Closes the links of dead and suspended silos, and forgets those silos. A sync outlasts a suspension.</summary>
    public void OnSilosChanged(IReadOnlyCollection<string> suspended, Instant now)
    {
        HashSet<string> alive = [.. _term.InSync.Alive, .. _links.Where(MayPause).Select(static link => link.Silo).Intersect(suspended)];
        foreach (PrimaryLink link in _links.Where(link => !alive.Contains(link.Silo)).ToArray())
            End(link, LinkEndReason.SiloDead, "its silo is dead or suspended", now);
        foreach (string silo in _targets.Asked.Concat(_endedAttach.Keys).Concat(Retention.Known).Except(alive).ToArray())
        {
            _targets.ForgetAsked(silo);
            _endedAttach.Remove(silo);
            _stuckAt.Remove(silo);
            Retention.Forget(silo);
        }
    }

    /// <summary>Closes the links that cannot continue, and runs the timers of full syncs.</summary>
    public void Tick(Instant now)
    {
        UpdateCompression();
        EndSilentLinks(now);
        EndLinksThatPinTooMuch(now);
        ContinueFromArchive(now);
        FullSyncs.CloseWindowWhenDue(now);
        FullSyncs.DropSnapshotWhenOld(now);
    }

    public void EndLinksThatPinTooMuch(Instant now)
    {
        if (Retention.FindOverruns(_term.InSync.Required) is not { } overruns)
            return;
        foreach (PinOverrun overrun in overruns)
            EndOverrunLink(overrun, now);
        Retention.Trim(_term.Committed);
    }

    /// <inheritdoc/>
    public void End(PrimaryLink link, LinkEndReason why, string details, Instant now)
    {
        _term.HasActivity = true;
        _links.Remove(link.Silo);
        _term.Copy.Log.Readers.NotePosition(_term.LogEnd);
        _endedAttach[link.Silo] = link.Attach;
        _term.InSync.OnLinkEnded(link, now.MonotonicMs);
        _term.Output.AbandonLink(link.Silo);
        link.Compression.ReportBytes(_term.Output);
        link.Dispose();
        _term.Output.Report(PrimaryEvent.LinkEnded, link.Silo, details);
        _term.Output.CountLinkEnd(why);
        NoteFailure(link, why, details);
        if (link.Phase == LinkPhase.Syncing)
            FullSyncs.OnMemberLeft(link);
    }

    /// <summary>Abandons all links and full syncs at the end of the term.</summary>
    public void Close()
    {
        foreach (PrimaryLink link in _links)
        {
            _term.Output.AbandonLink(link.Silo);
            link.Compression.ReportBytes(_term.Output);
            link.Dispose();
        }

        _links.Clear();
        FullSyncs.Close();
    }

    void IFullSyncLinks.Announce(PrimaryLink link, SyncAnnouncement announcement, Instant now)
    {
        SyncAnnouncement agreed = announcement with { CommandTraits = link.TraitsBy(_term.Options) };
        _sender.Send(link, agreed.ToItem(link.Attach, link.Sequence++, _term.Epoch, _term.Committed), now);
    }

    bool IFullSyncLinks.ExpectsReplica(Instant now) => _term.InSync is { AreAllDraining: false } inSync
        && inSync.IsWritable(now) && _targets.ExpectsReplica(inSync.Alive, inSync.Record, Enough);

    void IFullSyncLinks.SendMutations(PrimaryLink link, Instant now) => _sender.SendMutations(link, now);

    /// <summary>
    /// Returns the reason why a partial resync is impossible, or null if the replica can resume after <paramref name="common"/>.
    /// </summary>
    private string? WhyNoPartialResync(AttachRequest request, out long common)
    {
        common = 0;
        if (!request.Complete)
            return "the copy is incomplete";
        if (request.Lineage != _term.InSync.Record.Lineage)
            return "the copy belongs to another lineage";
        common = ShardHistory.CommonEnd(request.History, request.LogEnd, _term.Copy.History.Starts, _term.LogEnd);
        if (common == 0 && request.LogEnd > 0)
            return $"no epoch of its history is known here (it ends at {request.LogEnd})";
        if (common < request.Applied)
            return $"it has applied {request.Applied}, but shares the log only up to {common}";
        if (IsStuck(request))
            return $"a mutation after {common} is too large to arrive within the timeout, and a snapshot sends it in pieces";
        if (!_term.Copy.Log.Reaches(common + 1))
        {
            if (!OffersDelta(request))
                _term.Output.CountBacklogMiss();
            return $"the backlog begins at {_term.Copy.Log.FirstOffset}, after {common}";
        }

        return null;
    }

    private void Continue(PrimaryLink link, long common, Instant now)
    {
        link.Phase = LinkPhase.Online;
        _targets.OnFollows(link.Silo);
        link.NextOffset = common + 1;
        link.Agree(_term.Options);
        _sender.Send(link, LinkItemKind.Continue, a: common, b: 0, c: (long)link.TraitsBy(_term.Options), [], now);
        string details = $"resumes after {common}, {_term.LogEnd - common} mutations to catch up, {link.Compression.Describe()}";
        _term.Output.Report(PrimaryEvent.PartialResync, link.Silo, details);
        _sender.SendMutations(link, now);
        _lease.AskGrants([link.Copy], now);
    }

    private bool OffersDelta(AttachRequest request) => request.AcceptsDelta && _term.Options.Delta is not null && !IsStuck(request);

    private bool IsStuck(AttachRequest request) => _stuckAt.TryGetValue(request.Copy.Silo, out long offset) && offset == request.LogEnd;

    /// <summary>Reports a sync that has failed. A replica that reattaches during its load reports its own cause.</summary>
    private void NoteFailure(PrimaryLink link, LinkEndReason why, string details)
    {
        bool hasTimedOut = why is LinkEndReason.Silent or LinkEndReason.Reattached or LinkEndReason.StreamFailed;
        bool isStuck = link is { SnapshotId: 0, Unsent.LargestBytes: > LargeItemBytes } && link.Acknowledged <= link.Request.LogEnd;
        if (hasTimedOut && isStuck && link.Request.LogEnd < link.LogEndAtAttach)
        {
            _stuckAt[link.Silo] = link.Request.LogEnd;
            _term.Output.Report(PrimaryEvent.SyncFailed, link.Silo, $"an item of {link.Unsent.LargestBytes} bytes did not arrive in time");
        }
        else if (why == LinkEndReason.Overrun || (link.Phase == LinkPhase.Syncing && why != LinkEndReason.Reattached))
        {
            _term.Output.Report(PrimaryEvent.SyncFailed, link.Silo, details);
        }
    }

    /// <summary>Replaces the replica's copy, by a delta sync if it shares the history up to <paramref name="common"/>, which is then not 0.</summary>
    private void BeginFullSync(PrimaryLink link, long common, string problem, Instant now)
    {
        link.SharedOffset = OffersDelta(link.Request) ? Math.Min(common, link.Request.Applied) : 0;
        _term.Output.Report(PrimaryEvent.FullSyncNeeded, link.Silo, problem);
        if (_term.InSync.IsKnown(link.Request.Copy))
        {
            link.Phase = LinkPhase.Leaving;
            _records.UpdateInSync(now);
        }
        else
        {
            FullSyncs.Enter(link, now);
        }
    }

    /// <summary>
    /// Brings a link online after its snapshot has loaded, and applies changed settings. Returns false if that closed the link.
    /// </summary>
    private bool GoOnline(PrimaryLink link, Instant now)
    {
        link.Phase = LinkPhase.Online;
        link.Handoff.OnLoaded(_term.LogEnd);
        _targets.OnFollows(link.Silo);
        _term.Output.Report(PrimaryEvent.ReplicaOnline, link.Silo, $"loaded, at {link.Acknowledged} of {_term.LogEnd}");
        _lease.AskGrants([link.Copy], now);
        link.HoldsBack = false;
        _sender.SendMutations(link, now);
        FullSyncs.DropSnapshotWhenOld(now);
        FullSyncs.CloseWindowWhenDue(now);
        RenegotiateIfNeeded(link, now);
        return _links.Contains(link);
    }

    /// <summary>
    /// Acknowledgements can be reordered, so the persisted offset only grows, unless the latest one reports a disk failure.
    /// </summary>
    private static void NoteDisk(PrimaryLink link, in Acknowledgement acknowledgement)
    {
        if (acknowledgement.Persisted < 0 && acknowledgement.SentAtMs < link.AskedAtMs)
            return;
        link.Persisted = acknowledgement.Persisted < 0 ? PrimaryLink.NoDisk : Math.Max(link.Persisted, acknowledgement.Persisted);
    }

    private void RenegotiateIfNeeded(PrimaryLink link, Instant now)
    {
        if (link.Phase != LinkPhase.Online || link.CodecBy(_term.Options) is null == link.Packer is null)
            return;
        _targets.ForgetAsked(link.Silo);
        End(link, LinkEndReason.SettingsChanged, "compression was changed; it resumes with a partial resync", now);
    }

    private void UpdateCompression()
    {
        foreach (PrimaryLink link in _links)
        {
            link.Compression.Update(_term.Options);
            link.Compression.ReportBytes(_term.Output);
        }
    }

    /// <summary>No commit waits for a replica that syncs, so it may pause unless another replica waits for the shard's next sync.</summary>
    private bool MayPause(PrimaryLink link) =>
        link.Phase == LinkPhase.Syncing && !_links.Any(static other => other.Phase == LinkPhase.Waiting);

    private void EndSilentLinks(Instant now)
    {
        foreach (PrimaryLink link in _links)
        {
            long silence = now.MonotonicMs - link.ReceivedAtMs;
            int timeoutMs = Math.Max(_term.Options.ReplicaTimeoutMs, link.MaxWaitMs(_term.Options));
            if (silence >= timeoutMs && (silence >= _term.Options.MaxSyncPauseMs || !MayPause(link)))
                End(link, LinkEndReason.Silent, $"it has not responded for {silence} ms", now);
            else if (link.Phase == LinkPhase.Online && _term.InSync.IsSurplus(link.Copy) && !_term.ReadLeases.IsHeldBy(link))
                End(link, LinkEndReason.Surplus, "the shard already has enough copies", now);
            else if (link.Phase == LinkPhase.Online && link.Packer is { } packer && link.CodecBy(_term.Options) is { } codec && codec != packer.Codec)
                End(link, LinkEndReason.SettingsChanged, "the codec changed; it resumes with a partial resync", now);
        }
    }

    private void EndOverrunLink(in PinOverrun overrun, Instant now)
    {
        (PrimaryLink link, long pinned, long budget) = overrun;
        (long next, bool isNewLaggard) = Retention.Raise(overrun);
        string details = isNewLaggard
            ? $"it pins {pinned} bytes of log with the maximum budget of {budget}: it cannot keep up with the writes"
            : $"it pins {pinned} bytes of log, more than {budget}; its next attempt may pin {next}";
        _term.Output.Report(isNewLaggard ? PrimaryEvent.CannotKeepUp : PrimaryEvent.PinOverrun, link.Silo, details);
        End(link, LinkEndReason.Overrun, $"it is at {link.NextOffset} of {_term.LogEnd} and pins more log than its budget allows", now);
    }

    /// <summary>Continues the links that wait for archived mutations.</summary>
    private void ContinueFromArchive(Instant now)
    {
        if (_term.Copy.Log.Archive is not { } archive)
            return;
        archive.DropIfStalled(now.MonotonicMs);
        while (Retention.FindLinkBeforeLog() is { } link)
            End(link, LinkEndReason.StreamFailed, $"the archived backlog from {link.NextOffset} on cannot be read", now);
        _sender.Flush(now);
    }
}
