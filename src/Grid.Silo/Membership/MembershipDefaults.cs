using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Membership;

/// <summary>Grid's defaults for Orleans' membership. They are applied first, so that every option that the application sets wins.</summary>
/// <remarks>
/// Orleans' probes keep their defaults, because a silo that is declared dead terminates the application. Shards fail over sooner, when a
/// process has exited or a silo is suspended.
/// </remarks>
/// <param name="filtersVotes">Returns whether Grid wraps the membership table, without which it cannot change how votes count.</param>
internal sealed class MembershipDefaults(Func<bool> filtersVotes) : IConfigureOptions<ClusterMembershipOptions>
{
    public static void AddTo(IServiceCollection services, Func<bool> filtersVotes)
    {
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<ClusterMembershipOptions>>(new MembershipDefaults(filtersVotes)));

        // Orleans refuses more votes than probed silos, and an application may have set only the latter.
        services.PostConfigure<ClusterMembershipOptions>(static options =>
            options.NumVotesForDeathDeclaration = Math.Min(options.NumVotesForDeathDeclaration, options.NumProbedSilos));
    }

    /// <summary>Returns the options that the application would have without Grid.</summary>
    public static ClusterMembershipOptions OfApplication(IServiceProvider services) => new OptionsFactory<ClusterMembershipOptions>(
        services.GetServices<IConfigureOptions<ClusterMembershipOptions>>().Where(static step => step is not MembershipDefaults),
        services.GetServices<IPostConfigureOptions<ClusterMembershipOptions>>()).Create(Options.DefaultName);

    /// <summary>Explains the risk of each option that lets a minority declare silos dead.</summary>
    public static IEnumerable<string> FindRisks(ClusterMembershipOptions options)
    {
        const string Risk = "both sides of a network partition can declare each other's silos dead, which loses the copies in their memory";
        int votes = options.NumVotesForDeathDeclaration;
        if (votes < GridSiloExtensions.VotesForDeath)
        {
            yield return $"ClusterMembershipOptions.NumVotesForDeathDeclaration is {votes}. With more than {2 * votes} silos, {Risk}. " +
                "To require a majority, leave it and NumProbedSilos unset.";
        }

        if (options.EnableIndirectProbes)
            yield return $"ClusterMembershipOptions.EnableIndirectProbes is true, so a silo can vote twice, and {Risk}. Leave it unset.";
    }

    public void Configure(ClusterMembershipOptions options)
    {
        if (filtersVotes())
        {
            // Require a majority of the live silos, up to this many votes.
            options.NumVotesForDeathDeclaration = GridSiloExtensions.VotesForDeath;
            options.NumProbedSilos = GridSiloExtensions.VotesForDeath * 2;

            // The filter expires the votes instead. Orleans would use the voters' clocks, so a silo whose clock is ahead would see all
            // other votes as expired.
            options.DeathVoteExpirationTimeout = TimeSpan.FromDays(1);
        }

        // An indirect probe also counts as a vote of the intermediary, which may be dead by then or on the same side of a partition.
        options.EnableIndirectProbes = false;

        // A silo whose heartbeat is older than three times this value has no vote. When most silos fail at once, the survivors must not
        // wait long for their votes.
        options.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(5);

        // A silo that was declared dead during a partition finds out only from the table. With the default of one minute, its clients
        // would go unserved for that long.
        options.TableRefreshTimeout = TimeSpan.FromSeconds(5);
    }
}
