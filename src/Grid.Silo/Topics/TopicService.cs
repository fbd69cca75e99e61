using Grid.Client.Topics;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Runtime.Services;

namespace Grid.Silo.Topics;

/// <summary>Passes other silos' batches to the hub, one at a time.</summary>
internal sealed class TopicService(GrainId id, Orleans.Runtime.Silo silo, ILoggerFactory loggers, TopicHub hub)
    : GrainService(id, silo, loggers), ITopicService
{
    /// <summary>Registers the silo's topics.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<ITopicNetwork, TopicNetwork>();
        services.AddSingleton(static sp => new TopicHub(sp.GetRequiredService<ITopicNetwork>(), sp.GetRequiredService<TimeProvider>()));
        services.AddSingleton<ITopicBus>(static sp => sp.GetRequiredService<TopicHub>());
        services.AddSingleton<TopicSessionLimit>();
        services.AddGrainService<TopicService>();
        services.AddLoop<TopicMembership>();

        // Orleans logs every start, stop and ring change under the name of a grain service.
        services.Configure<LoggerFilterOptions>(static log =>
            log.Rules.Insert(0, new LoggerFilterRule(null, typeof(TopicService).FullName, LogLevel.Warning, null)));
    }

    public ValueTask ReceiveAsync(TopicBatch batch)
    {
        hub.Receive(batch);
        return default;
    }
}

/// <summary>Connects the hub to Orleans.</summary>
internal sealed partial class TopicNetwork(
    IServiceProvider services, SiloMembership membership, IClusterManifestProvider manifests, ILogger<TopicNetwork> logger)
    : GrainServiceClient<ITopicService>(services), ITopicNetwork
{
    private static readonly GrainType SessionType = GrainType.Create(TopicGrain.TypeName);

    public string Local => membership.Local;

    public IReadOnlyList<string> Silos => membership.Current.Alive;

    /// <summary>A silo's manifest arrives after it joins. Until then, calls to a silo without Grid fail and are retried.</summary>
    public bool IsExcluded(string silo) =>
        membership.IsDead(silo)
        || (manifests.Current.Silos.TryGetValue(SiloAddress.FromParsableString(silo), out Orleans.Metadata.GrainManifest? manifest)
            && !manifest.Grains.ContainsKey(SessionType));

    public bool IsSuspended(string silo) => membership.Current.Suspended.Contains(silo);

    public async Task SendAsync(string silo, TopicBatch batch)
    {
        try
        {
            await GetGrainService(SiloAddress.FromParsableString(silo)).ReceiveAsync(batch).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogSendFailed(silo, failure.Message);
            throw;
        }
    }

    [LoggerMessage(EventId = 3601, Level = LogLevel.Debug, Message = "Failed to send topic messages to silo {Silo}; retrying: {Reason}")]
    private partial void LogSendFailed(string silo, string reason);
}

/// <summary>Notifies the hub of membership changes, and sends its queued messages when the silo stops.</summary>
internal sealed class TopicMembership(TopicHub hub, SiloMembership membership, ILogger<TopicMembership> logger) : SiloLoop
{
    private static readonly TimeSpan FlushTimeout = TimeSpan.FromSeconds(1);

    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        try
        {
            await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
                hub.OnMembershipChanged();
        }
        finally
        {
            await hub.FlushAsync().WaitAsync(FlushTimeout, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
