using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Transport;

namespace Grid.Client.Hosting;

/// <summary>
/// Provides the router of an Orleans client that makes only grain calls, and keeps its routes current by polling the silos' fronts while
/// the client is in use.
/// </summary>
/// <remarks>
/// Orleans pins each front key to a gateway of its choice, so this class probes keys until every silo with a gateway has one. Batches for
/// other silos go through any front, which forwards them. A poll can wait behind batches, so a silo that misses one keeps its front.
/// </remarks>
internal sealed class FrontTransport : IGridTransport
{
    /// <summary>The maximum number of keys probed for one set of silos, since some silos may have no gateway.</summary>
    private const int KeysMax = 256;
    private const int KeysPerRefresh = 4;
    private static readonly TimeSpan RefreshPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RefreshTimeout = TimeSpan.FromMilliseconds(500);

    private readonly IGrainFactory _grains;
    private readonly ClusterInfoCalls _calls;
    private readonly RouteTable _routes = new(throughOtherSilos: true);
    private readonly int _maxBundles;
    private readonly IWorkQueue _work;
    private readonly MonotonicClock _clock;
    private readonly CancellationTokenSource _closing = new();
    private readonly GatewayLossSignal _alarm;
    private readonly Dictionary<string, Front> _fronts = [];
    private HashSet<string> _silos = [];
    private FrontInfo? _view;
    private int _nextKey;
    private int _keysEnd = KeysMax;
    private bool _complete;
    private int _isRefreshing;

    public FrontTransport(
        IGrainFactory grains,
        int maxBundles,
        IWorkQueue work,
        TimeProvider time,
        GatewayLossSignal? alarm = null,
        GatewayWatch? watch = null)
    {
        _alarm = alarm ?? new GatewayLossSignal();
        _grains = grains;
        _maxBundles = maxBundles;
        _work = work;
        _clock = new MonotonicClock(time);
        _calls = new ClusterInfoCalls(grains, watch);
        long maxUnroutedBytes = maxBundles > 0 ? BoundedCalls.MaxBytesDuringDiscovery : BoundedCalls.MaxBytes;
        Router = new ShardRouter(new BoundedCalls(new AnyFront(grains, watch), maxUnroutedBytes), _routes);
    }

    /// <summary>A silo's front, and the grain key that reaches it.</summary>
    private sealed record Front(int Key, FrontInfo Info, SiloRoute Route);

    public ShardRouter Router { get; }

    /// <inheritdoc cref="GridClientOptions.Zone"/>
    public string? Zone { private get; init; }

    /// <summary>Whether some silo has no front and there are keys left to try.</summary>
    private bool IsProbing => !_complete && _nextKey < _keysEnd;

    public async ValueTask<ClusterInfo> GetAsync()
    {
        ClusterInfo info = await _calls.GetAsync().ConfigureAwait(false);
        if (_maxBundles > 0 && Interlocked.Exchange(ref _isRefreshing, 1) == 0)
            _ = KeepRefreshingAsync(_closing.Token);
        return info;
    }

    public void Dispose()
    {
        _closing.Cancel();
        _closing.Dispose();
    }

    private async Task KeepRefreshingAsync(CancellationToken closing)
    {
        try
        {
            while (true)
            {
                Task lost = _alarm.NextLoss;
                await RefreshAsync().ConfigureAwait(false);

                // This also limits the rate of refreshes while primaries keep moving.
                await WaitAsync(lost, closing).ConfigureAwait(false);
                while (!lost.IsCompleted && !_routes.WasUsed)
                    await WaitAsync(lost, closing).ConfigureAwait(false);
                _routes.ResetUse();
            }
        }
        catch (OperationCanceledException) when (closing.IsCancellationRequested)
        {
            SetRoutes(null);
        }
    }

    /// <summary>Waits for the next poll, or until a gateway is lost.</summary>
    private async Task WaitAsync(Task lost, CancellationToken closing)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(closing);
        await Task.WhenAny(lost, Task.Delay(RefreshPeriod, _clock.Time, over.Token)).ConfigureAwait(false);
        await over.CancelAsync().ConfigureAwait(false);
        closing.ThrowIfCancellationRequested();
    }

    /// <summary>Refreshes the known fronts, and probes more keys while some silo has no front.</summary>
    private async Task RefreshAsync()
    {
        List<int> keys = [.. _fronts.Values.Select(static front => front.Key)];
        for (int i = 0; i < KeysPerRefresh && IsProbing; i++)
            keys.Add(_nextKey++);
        (int Key, FrontInfo? Info)[] answers = await Task.WhenAll(keys.Distinct().Select(AskAsync)).ConfigureAwait(false);
        FrontInfo? newest = null;
        HashSet<string> received = [];
        foreach ((int key, FrontInfo? info) in answers)
        {
            if (info is null)
                continue;
            newest = info;
            if (received.Add(info.Silo))
                _fronts[info.Silo] = Renew(_fronts.GetValueOrDefault(info.Silo), key, info);
        }

        foreach (Front missed in _fronts.Values.Where(front => !received.Contains(front.Info.Silo)).ToArray())
        {
            bool reachesAnotherSilo = Array.Exists(answers, answer => answer.Key == missed.Key && answer.Info is not null);
            if (reachesAnotherSilo || newest?.Silos.Contains(missed.Info.Silo) is false)
                Remove(missed);
            else
                AbandonSilent(missed, othersRespond: newest is not null);
        }

        if (newest is not null && !_silos.SetEquals(newest.Silos))
        {
            // Probed keys stay pinned to their gateways, so reaching a new silo requires new keys.
            _silos = [.. newest.Silos];
            _keysEnd = _nextKey + KeysMax;
        }

        _view = newest ?? _view;
        _complete = newest is not null && newest.Silos.All(received.Contains);
        if (newest is null)
            _nextKey = 0;
        SetRoutes(_view);
    }

    /// <summary>Moves a silent silo's calls to other silos, unless the cause may be this client's own link or upload.</summary>
    private static void AbandonSilent(Front front, bool othersRespond)
    {
        if (othersRespond && !front.Route.MayBeUploading)
            front.Route.Abandon("The silo stopped responding.");
    }

    private void Remove(Front front)
    {
        _fronts.Remove(front.Info.Silo);
        front.Route.Abandon("The silo stopped responding.");
    }

    private async Task<(int Key, FrontInfo? Info)> AskAsync(int key)
    {
        try
        {
            return (key, await _grains.GetGrain<IFrontGrain>(key).DescribeAsync().AsTask().WaitAsync(RefreshTimeout, _clock.Time).ConfigureAwait(false));
        }
        catch (Exception fault) when (fault is not OutOfMemoryException)
        {
            // No front is reachable by this key now. Discovery continues.
            return (key, null);
        }
    }

    /// <summary>Updates a front that has responded. A broken route is replaced.</summary>
    private Front Renew(Front? front, int key, FrontInfo info)
    {
        if (front?.Key == key && !front.Route.IsBroken)
            return front with { Info = info };
        front?.Route.Abandon("The route to the silo was replaced.");
        FrontCarrier carrier = new(_grains.GetGrain<IFrontGrain>(key));
        return new Front(key, info, new SiloRoute(Lanes.One, static _ => null, CreateChannel(_maxBundles), CreateChannel(maxInFlight: 1)));

        BundleChannel CreateChannel(int maxInFlight) => new(carrier, Router, maxInFlight, _work, _clock) { SendsInline = true };
    }

    private SiloRoute? FindRoute(string silo) => _fronts.GetValueOrDefault(silo)?.Route;

    private void SetRoutes(FrontInfo? info)
    {
        SiloRoute[] all = [.. _fronts.OrderBy(static front => front.Key, StringComparer.Ordinal).Select(static front => front.Value.Route)];
        SiloRoute?[] ofSilo = Array.ConvertAll(info?.Silos ?? [], FindRoute);
        SiloRoute?[] primaries = info is null
            ? []
            : [.. info.SiloOfShard.Select(silo => (uint)silo < (uint)info.Silos.Length ? ofSilo[silo] : null)];
        SiloIdentity[] names = Array.ConvertAll(
            info?.Silos ?? [], silo => new SiloIdentity(silo, _fronts.GetValueOrDefault(silo)?.Info.BundleAddress));
        _routes.Silos = Array.ConvertAll(info?.SiloOfShard ?? [], names.ElementAtOrDefault);
        _routes.PrimaryRoutes = primaries;
        _routes.ReplicaRoutes = [.. ZoneReplicas.Choose(info?.SiloOfShard ?? [], info?.Replicas, Zone).Select(ofSilo.ElementAtOrDefault)];
        _routes.Routes = [.. primaries.Select((route, shard) => route ?? (all.Length == 0 ? null : all[shard % all.Length]))];
    }
}
