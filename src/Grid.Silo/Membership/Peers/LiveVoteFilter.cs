using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// A membership table that counts only unexpired votes (<see cref="FreshVotes"/>) from active silos. Orleans keeps the votes of silos that
/// were themselves declared dead. In a partition, the last silo on the smaller side could therefore kill a silo on the larger side, and two
/// equal sides could kill each other. Without those votes, the side that declares a death first holds the majority from then on.
/// </summary>
/// <remarks>
/// The table version makes the decision atomic: a silo counts the votes in the version that its write replaces. A single row is not
/// filtered, because it does not show which voters are active, and Orleans reads it only to update it. Thread-safe if the inner table is.
/// </remarks>
/// <param name="table">The inner table.</param>
/// <param name="mayDeclareDead">Returns whether this silo may currently vote against a silo or declare it dead. A disallowed write is reported
/// as a version conflict.</param>
/// <param name="signs">Translates heartbeat times to this silo's clock, or null to use the reported times.</param>
/// <param name="votes">Expires votes, or null to keep all votes.</param>
/// <param name="shared">The rules for silos without Grid, or null if there can be none.</param>
internal sealed class LiveVoteFilter(
    IMembershipTable table,
    Func<SiloAddress, bool>? mayDeclareDead = null,
    HeartbeatTimes? signs = null,
    FreshVotes? votes = null,
    SharedClusterRules? shared = null) : DelegatingTable
{
    protected override IMembershipTable Inner => table;

    /// <summary>
    /// Wraps the currently registered membership table. Writes to the rows of this silo and its predecessors at the same address are always
    /// allowed, as are Orleans' votes against the silos that <see cref="JoinCheck"/> has left to it.
    /// </summary>
    /// <returns>False if no table is registered.</returns>
    public static bool AddTo(IServiceCollection services)
    {
        if (MembershipTables.Take(services) is not { } table)
            return false;
        services.TryAddSingleton<HeartbeatTimes>();
        services.TryAddSingleton<ExcludedSilos>();
        services.AddSingleton<IMembershipTable>(provider =>
        {
            // Resolve lazily, because Suspicions depends on membership. Cache the results, because a silo that failed to start writes its
            // row after its services are disposed.
            Lazy<SiloAddress> own = new(() => provider.GetRequiredService<ILocalSiloDetails>().SiloAddress);
            Lazy<Suspicions> suspicions = new(provider.GetRequiredService<Suspicions>);
            TimeProvider time = provider.GetRequiredService<TimeProvider>();
            HeartbeatTimes signs = provider.GetRequiredService<HeartbeatTimes>();
            ExcludedSilos excluded = provider.GetRequiredService<ExcludedSilos>();
            SharedClusterRules shared = new(
                MembershipDefaults.OfApplication(provider),
                provider.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value,
                silo => excluded.Silos.Contains(silo) || excluded.Unknown.Contains(silo),
                time);
            bool holdsData = provider.GetRequiredService<IOptions<GridOptions>>().Value.HoldsData;
            return new LiveVoteFilter(
                holdsData ? table(provider) : new DatalessRow(table(provider), own),
                silo => silo.Endpoint.Equals(own.Value.Endpoint)
                    || excluded.Unknown.Contains(silo)
                    || suspicions.Value.MayDeclareDead(silo.ToParsableString()),
                signs,
                new FreshVotes(time, provider.GetRequiredService<IOptions<GridOptions>>().Value.VoteTime),
                shared);
        });
        return true;
    }

    /// <summary>Returns the table without the votes that do not count.</summary>
    public static MembershipTableData Count(MembershipTableData read, FreshVotes? votes = null)
    {
        HashSet<SiloAddress> live = [.. read.Members.Where(static member => member.Item1.Status == SiloStatus.Active).Select(static member => member.Item1.SiloAddress)];
        return read.Members.All(member => AllCount(member.Item1))
            ? read
            : new MembershipTableData([.. read.Members.Select(member => AllCount(member.Item1) ? member : Tuple.Create(WithoutOthers(member.Item1), member.Item2))], read.Version);

        // Keep the votes that led to a death.
        bool AllCount(MembershipEntry entry) => entry.Status == SiloStatus.Dead || (entry.SuspectTimes?.TrueForAll(vote => Counts(entry, vote.Item1)) ?? true);

        bool Counts(MembershipEntry entry, SiloAddress voter) => live.Contains(voter) && votes?.Holds(entry.SiloAddress, voter) != false;

        MembershipEntry WithoutOthers(MembershipEntry entry)
        {
            MembershipEntry counted = HeartbeatTimes.Copy(entry);
            counted.SuspectTimes = entry.SuspectTimes!.FindAll(vote => Counts(entry, vote.Item1));
            return counted;
        }
    }

    public override async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken)
    {
        MembershipTableData read = await table.ReadAllAsync(cancellationToken).ConfigureAwait(false);
        votes?.Read(read);
        MembershipTableData filtered = Count(signs?.Read(read) ?? read, votes);
        return shared?.Read(read, filtered) ?? filtered;
    }

    public override Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        table.InsertRowAsync(ToStored(entry), tableVersion, cancellationToken);

    /// <summary>Orleans writes another silo's row only to vote against it or declare it dead.</summary>
    public override Task<bool> UpdateRowAsync(MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) =>
        mayDeclareDead?.Invoke(entry.SiloAddress) == false
            ? Task.FromResult(false)
            : table.UpdateRowAsync(ToStored(entry), etag, tableVersion, cancellationToken);

    private MembershipEntry ToStored(MembershipEntry entry)
    {
        MembershipEntry reported = signs?.Write(entry) ?? entry;
        return shared?.Write(reported) ?? reported;
    }
}
