using Grid.Formats.Links;
using Grid.Formats.Vcs;
using Grid.Replication.CommandStream;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Opens and closes the links to replicas.</content>
public sealed partial class ShardPrimary
{
    private readonly LinkTable _links = new();
    private readonly Dictionary<string, long> _endedAttach = [];
    private readonly LinkSender _sender;

    internal LinkTable Links => _links;

    /// <summary>Handles a replica's request to attach.</summary>
    public AttachAnswer OnAttach(AttachRequest request, Instant now)
    {
        if (!IsStillPrimary())
            return AttachAnswer.NotPrimary;
        if (request.EpochSeen > _epoch)
        {
            StepDown($"{request.Copy} has seen epoch {request.EpochSeen}, above {_epoch}.");
            return AttachAnswer.NotPrimary;
        }

        if (!_inSync.Alive.Contains(request.Copy.Silo) || request.Copy.Silo == _copy.Name.Silo)
            return AttachAnswer.Later;
        if (request.Attach <= _endedAttach.GetValueOrDefault(request.Copy.Silo))
            return AttachAnswer.Later;
        if (_inSync.IsSurplus(request.Copy))
            return AttachAnswer.NotWanted;
        if (_links.TryFind(request.Copy.Silo, out PrimaryLink? old))
        {
            if (old.Attach >= request.Attach)
                return AttachAnswer.Later;
            EndLink(old, LinkEndReason.Reattached, "the replica reattached", now);
        }

        PrimaryLink link = new(request, now.MonotonicMs) { AcknowledgedAtMs = _inSync.LastAcknowledgedMs(request.Copy, now.MonotonicMs) };
        _links.Add(link);
        _fullSyncs.Suspect(request.FailedSnapshot, link.Silo, "the replica found its payload corrupt");
        string? problem = WhyNoPartialResync(request, out long common);
        link.Handoff.Open(needsSync: problem is not null, _output);
        if (problem is null)
            Continue(link, common, now);
        else
            BeginFullSync(link, common, problem, now);

        // The silo's previous copy is gone, so remove it now instead of blocking commits until it times out.
        if (Record.Members.Any(member => member.Silo == link.Silo && member != link.Request.Copy))
            UpdateInSync(now);
        return AttachAnswer.Accepted;
    }

    /// <summary>Sends unsent mutations on all links. Call this at the end of a turn that appended mutations.</summary>
    public void Flush(Instant now)
    {
        if (_down)
            return;
        foreach (PrimaryLink link in _links)
            _sender.SendMutations(link, now);
    }

    /// <summary>Handles the stream's acceptance of an item.</summary>
    public void OnSent(string silo, long attach, Instant now)
    {
        if (!IsStillPrimary() || !_links.TryFind(silo, out PrimaryLink? link) || link.Attach != attach)
            return;
        link.Unsent.RemoveFirst();
        _sender.SendMutations(link, now);
    }

    /// <summary>Completes a link's handoff, because the replica has processed every item on its command stream.</summary>
    internal void OnCommandStreamDrained(string silo, long attach, Instant now)
    {
        if (!IsStillPrimary() || !_links.TryFind(silo, out PrimaryLink? link) || link.Attach != attach)
            return;
        link.Handoff.OnDrained(_output);
        _sender.SendMutations(link, now);
        UpdateInSync(now);
    }

    /// <summary>Closes a link whose command stream failed. The replica will reattach.</summary>
    public void OnLinkFailed(string silo, long attach, string reason, Instant now)
    {
        if (IsStillPrimary() && _links.TryFind(silo, out PrimaryLink? link) && link.Attach == attach)
            EndLink(link, LinkEndReason.StreamFailed, reason, now);
    }

    /// <summary>
    /// Returns the reason why a partial resync is impossible, or null if the replica can resume after <paramref name="common"/>.
    /// </summary>
    private string? WhyNoPartialResync(AttachRequest request, out long common)
    {
        common = 0;
        if (!request.Complete)
            return "the copy is incomplete";
        if (request.Lineage != Record.Lineage)
            return "the copy belongs to another lineage";
        common = ShardHistory.CommonEnd(request.History, request.LogEnd, _copy.History.Starts, LogEnd);
        if (common == 0 && request.LogEnd > 0)
            return $"no epoch of its history is known here (it ends at {request.LogEnd})";
        if (common < request.Applied)
            return $"it has applied {request.Applied}, but shares the log only up to {common}";
        if (!_copy.Log.Reaches(common + 1))
        {
            if (!OffersDelta(request))
                _output.CountBacklogMiss();
            return $"the backlog begins at {_copy.Log.FirstOffset}, after {common}";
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
        string codec = link.Packer?.Codec switch { null => "plain", VcsCodec.Zstd => "zstd", _ => "lz4" };
        _output.Report(PrimaryEvent.PartialResync, link.Silo, $"resumes after {common}, {LogEnd - common} mutations to catch up, {codec}");
        _sender.SendMutations(link, now);
        AskGrants([link.Copy], now);
    }

    private bool OffersDelta(AttachRequest request) => request.AcceptsDelta && _term.Options.Delta is not null;

    /// <summary>Replaces the replica's copy, by a delta sync if it shares the history up to <paramref name="common"/>, which is then not 0.</summary>
    private void BeginFullSync(PrimaryLink link, long common, string problem, Instant now)
    {
        link.SharedOffset = OffersDelta(link.Request) ? Math.Min(common, link.Request.Applied) : 0;
        _output.Report(PrimaryEvent.FullSyncNeeded, link.Silo, problem);
        if (_inSync.IsKnown(link.Request.Copy))
        {
            link.Phase = LinkPhase.Leaving;
            UpdateInSync(now);
        }
        else
        {
            _fullSyncs.Enter(link, now);
        }
    }

    private void EndSilentLinks(Instant now)
    {
        foreach (PrimaryLink link in _links.ToArray())
        {
            long silence = now.MonotonicMs - link.ReceivedAtMs;
            if (silence >= _term.Options.ReplicaTimeoutMs)
                EndLink(link, LinkEndReason.Silent, $"it has not responded for {silence} ms", now);
            else if (link.Phase == LinkPhase.Online && _inSync.IsSurplus(link.Copy))
                EndLink(link, LinkEndReason.Surplus, "the shard already has enough copies", now);
            else if (link.Phase == LinkPhase.Online && link.Packer is { } packer && link.CodecBy(_term.Options) is { } codec && codec != packer.Codec)
                EndLink(link, LinkEndReason.SettingsChanged, "the codec changed; it resumes with a partial resync", now);
        }
    }

    private void EndLink(PrimaryLink link, LinkEndReason why, string details, Instant now)
    {
        _hasActivity = true;
        _links.Remove(link.Silo);
        _copy.Log.Readers.NotePosition(LogEnd);
        _endedAttach[link.Silo] = link.Attach;
        _inSync.OnLinkEnded(link, now.MonotonicMs);
        _output.AbandonLink(link.Silo);
        link.Dispose();
        _output.Report(PrimaryEvent.LinkEnded, link.Silo, details);
        _output.CountLinkEnd(why);
        if (link.Phase == LinkPhase.Syncing)
            _fullSyncs.OnMemberLeft(link);
    }
}
