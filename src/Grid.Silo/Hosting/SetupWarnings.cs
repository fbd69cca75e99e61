using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Finds the choices of an application that Grid accepts although they are risky.</summary>
internal sealed class SetupWarnings(
    IServiceProvider services,
    SiloSetup setup,
    HostSettings settings,
    SiloMembership membership,
    IOptions<GridOptions> grid,
    IOptions<ClusterOptions> cluster,
    IOptions<ClusterMembershipOptions> orleans,
    DevelopmentRestart restart,
    RegisterSettings? embeddedStore = null)
{
    private const int MinSilosForFailover = 3;

    private const string TokensCanDecrease =
        "This cache stores nothing outside its instances. After all of them have stopped, its versions and fencing tokens continue from " +
        "the clock, and can be lower than before. If another system remembers them, configure an Orleans clustering provider.";

    private const string DataTakesHeap =
        "Grid:MemoryMax has the profile's default of 80% of the heap, which suits a server without an application. When the data reaches " +
        "it, this application can run out of memory. Set Grid:MemoryMax to the share that the application can spare, such as 30%.";

    private const string RecoveryIsLimited =
        "Grid:RecoverUnattended has no effect, because it applies only to the Cache profile without a data directory.";

    public IEnumerable<string> BeforeJoining()
    {
        if (grid.Value is { HasServerMemoryShare: true, HoldsData: true })
            yield return DataTakesHeap;
        if (grid.Value is { RecoverUnattended: true, IsMemoryCache: false })
            yield return RecoveryIsLimited;
        foreach (string risk in setup.IsTableWrapped ? MembershipDefaults.FindRisks(orleans.Value) : [])
            yield return risk;
        if (embeddedStore is { Silos.Count: > 0 } && grid.Value is { IsMemoryCache: true, HoldsData: true })
            yield return TokensCanDecrease;
        if (setup.UsesEmbeddedStore || setup.UsesDevelopmentClustering)
            yield break;

        // The replacement must stay, because stored metadata and grain state have these IDs.
        ClusterOptions own = SettingsBinding.ReadOwnIds(services);
        if (settings.Silo.ClusterId.Length == 0 && own.ClusterId != cluster.Value.ClusterId)
            yield return DescribeReplacedId(nameof(own.ClusterId), own.ClusterId, "join its cluster");
        if (settings.Silo.ServiceId.Length == 0 && own.ServiceId != cluster.Value.ServiceId)
            yield return DescribeReplacedId(nameof(own.ServiceId), own.ServiceId, "find its grain state");
    }

    public string? AfterJoining()
    {
        if (restart.Warning is { } needsOperator)
            return needsOperator;
        if (embeddedStore is not { Silos.Count: > 0 and var seeds } || grid.Value.RecoversWithoutProof || !grid.Value.HoldsData)
            return null;
        int expected = Math.Max(Math.Max(seeds, grid.Value.BootstrapSilos), membership.Current.Data.Joined.Count);
        return expected >= MinSilosForFailover
            ? null
            : "The cluster has fewer than three instances so far, and stores its metadata itself. Two instances don't survive a crash: " +
                "the other one can stop serving until an operator acts. Run three, or configure an Orleans clustering provider.";
    }

    private static string DescribeReplacedId(string key, string replaced, string purpose) =>
        $"The application sets no {key}, so builder.AddGrid() uses '{ConnectionText.DefaultId}' instead of Orleans' '{replaced}'. If the " +
        $"application has run without Grid, set Silo:{key} to '{replaced}', or this silo won't {purpose}. Otherwise, set it to " +
        $"'{ConnectionText.DefaultId}'.";
}
