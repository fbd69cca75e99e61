using System.Net;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Operators;

/// <summary>Logs once that a cluster on several machines has no profile.</summary>
internal sealed partial class ProfileNotice(GridSettings settings, SiloMembership membership, ILogger<ProfileNotice> logger) : SiloLoop
{
    public const string Problem = "The cluster runs on several machines without Grid:Profile, so omitted settings have development defaults.";

    public const string Remedy = "Set Grid:Profile to Production or Cache.";

    /// <summary>The text in the log and in the cluster's status.</summary>
    public const string Text = $"{Problem} {Remedy}";

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Returns whether silos have different IP addresses, not counting loopback addresses.</summary>
    /// <param name="silos">The silos' addresses, in the parsable format of Orleans.</param>
    public static bool AreOnSeveralMachines(IEnumerable<string> silos) =>
        silos.Select(RemoteAddressOf).OfType<IPAddress>().Distinct().Skip(1).Any();

    /// <summary>Returns a silo's IP address, or null if that is a loopback address.</summary>
    public static IPAddress? RemoteAddressOf(string silo) =>
        IPEndPoint.TryParse(silo.Split('@')[0], out IPEndPoint? endpoint) && !IPAddress.IsLoopback(endpoint.Address) ? endpoint.Address : null;

    /// <inheritdoc/>
    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (settings.Current.Profile != GridProfile.None)
            return;
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            if (!AreOnSeveralMachines(membership.Current.Joined))
                continue;
            LogNoProfile();
            return;
        }
    }

    [LoggerMessage(EventId = 1958, Level = LogLevel.Warning, Message = Text)]
    private partial void LogNoProfile();
}
