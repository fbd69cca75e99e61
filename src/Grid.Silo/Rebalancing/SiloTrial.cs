using Grid.Consensus;
using Grid.Replication.Layout;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>Advances the tenure of an application's silo as the application starts and keeps running, and reports it.</summary>
internal sealed partial class SiloTrial : SiloLoop
{
    /// <summary>A program can use its silo without ever starting its host. It counts as started after this many trial periods.</summary>
    private const int MaxStartPeriods = 20;

    private readonly SiloRole _role;
    private readonly SiloMembership _membership;
    private readonly SiloFactsCache _siloFacts;
    private readonly Rebalancer _rebalancer;
    private readonly TimeProvider _time;
    private readonly ILogger<SiloTrial> _logger;
    private readonly RegisterNode? _node;
    private readonly CancellationToken _applicationStarted;
    private readonly TimeSpan _period;

    public SiloTrial(
        SiloRole role,
        SiloMembership membership,
        SiloFactsCache siloFacts,
        Rebalancer rebalancer,
        GridSettings settings,
        IHostApplicationLifetime lifetime,
        TimeProvider time,
        ILogger<SiloTrial> logger,
        RegisterNode? node = null)
    {
        _role = role;
        _membership = membership;
        _siloFacts = siloFacts;
        _rebalancer = rebalancer;
        _time = time;
        _logger = logger;
        _node = node;
        _applicationStarted = lifetime.ApplicationStarted;
        _period = TimeSpan.FromMilliseconds(membership.HoldsData ? settings.Current.TrialPeriodMs : 0);

        // The other silos ask for this one's facts while it is still joining.
        role.HasTrial = _period > TimeSpan.Zero;
        Set(role.HasTrial ? SiloTenure.Starting : SiloTenure.Proven);
    }

    /// <inheritdoc/>
    protected override ILogger Logger => _logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (_role.Tenure == SiloTenure.Proven)
            return;
        PlacementPoll poll = await PlacementPoll.RunAsync(_membership.Current, _siloFacts);
        bool isClusterEmpty = poll.IsComplete && poll.Shards.Values.All(static shard => shard.DataBytes == 0);
        using (CancellationTokenSource started = CancellationTokenSource.CreateLinkedTokenSource(_applicationStarted, stopping))
            await Task.Delay(MaxStartPeriods * _period, _time, started.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The host's other handlers of its start must not wait for this one.
        await Task.Yield();
        stopping.ThrowIfCancellationRequested();
        if (!isClusterEmpty)
        {
            LogOnTrial(_period.TotalSeconds);
            await AdvanceAsync(SiloTenure.OnTrial);
            await Task.Delay(_period, _time, stopping);
        }

        await AdvanceAsync(SiloTenure.Proven);
    }

    private async Task AdvanceAsync(SiloTenure tenure)
    {
        Set(tenure);
        await _siloFacts.AnnounceAsync();
        _rebalancer.Wake();
    }

    private void Set(SiloTenure tenure)
    {
        _role.Tenure = tenure;
        _node?.Tenure = tenure;
    }

    [LoggerMessage(EventId = 2570, Level = LogLevel.Information,
        Message = "This silo takes its share of the data when the application has run for {Seconds} s (Grid:TrialPeriodMs)")]
    private partial void LogOnTrial(double seconds);
}
