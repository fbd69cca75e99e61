using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Applies settings that change during a term.</content>
public sealed partial class ShardPrimary
{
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
        _hasActivity = true;
        if (options.LeaseMs != _term.Options.LeaseMs)
            _inSync.RenewLeaseSoon();
        _term.Options = _inSync.Options = _retention.Options = _fullSyncs.Options = options;
        LimitVouching();
        _executor.Keyspaces.BoundAll();
        foreach (PrimaryLink link in _links.ToArray())
            RenegotiateIfNeeded(link, now);
        _fullSyncs.CloseWindowWhenDue(now);
        UpdateInSync(now);
        AskForReplicas(now);
    }

    private void RenegotiateIfNeeded(PrimaryLink link, Instant now)
    {
        if (link.Phase != LinkPhase.Online || link.CodecBy(_term.Options) is null == link.Packer is null)
            return;
        _targets.ForgetAsked(link.Silo);
        EndLink(link, LinkEndReason.SettingsChanged, "compression was changed; it resumes with a partial resync", now);
    }
}
