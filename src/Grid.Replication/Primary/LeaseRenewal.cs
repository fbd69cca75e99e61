using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Requests lease grants, and publishes the lease's expiry on the copy, where direct reads check it.</summary>
internal sealed class LeaseRenewal(PrimaryTerm term)
{
    /// <summary>Asks for new grants if a renewal is due.</summary>
    public void RenewIfDue(Instant now) => AskGrants(term.InSync.TakeDueForLease(now), now);

    public void AskGrants(CopyName[] copies, Instant now)
    {
        if (copies.Length == 0)
            return;
        LeaseRequest request = new(term.Copy.Shard, term.Epoch, term.InSync.AskLease(now), term.Options.LeaseMs, term.InSync.Record.Version);
        term.Output.AskGrants(request, copies);
    }

    /// <summary>Records the response to a request. Returns true if it ends a read lease, for which commits may be waiting.</summary>
    public bool OnGranted(CopyName copy, long number, Instant now)
    {
        term.InSync.Grant(copy, number);
        NoteFreshness(now);
        return term.ReadLeases.OnGranted(copy, number);
    }

    /// <summary>Marks the copy as current until the lease expires, since no other primary can commit during the lease.</summary>
    public void NoteFreshness(Instant now)
    {
        bool holdsLease = term.HoldsLease(now);
        if (holdsLease)
            term.Copy.FreshAtMs = now.MonotonicMs;
        term.Copy.FreshUntilMs = holdsLease ? term.InSync.LeaseUntilMs : long.MinValue;
    }

    /// <summary>Shortens the copy's freshness if the lease now expires earlier.</summary>
    public void LimitFreshness() => term.Copy.FreshUntilMs = Math.Min(term.Copy.FreshUntilMs, term.InSync.LeaseUntilMs);
}
