using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Hosting;

/// <summary>
/// Provides the router of an external client, and keeps its routes current by discovering the silos' fronts in the background while the
/// client is in use.
/// </summary>
/// <remarks>
/// Orleans pins each front key to a gateway of its choice, so this class probes keys until every silo with a gateway has one. Batches for
/// other silos go through any front, which forwards them. Silos report route changes on direct connections, so this class polls only
/// while some front has none. A poll can wait behind batches, so a silo that misses one keeps its connections, and they are reopened
/// without it.
/// </remarks>
internal sealed class FrontTransport : IGridTransport
{
    /// <summary>The maximum number of keys probed for one set of silos, since some silos may have no gateway.</summary>
    private const int KeysMax = 256;
    private const int KeysPerRefresh = 4;
    private static readonly TimeSpan RefreshPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RefreshTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>The longest time without a refresh while the client is in use and no silo reports a change.</summary>
    private static readonly TimeSpan MaxRouteAge = TimeSpan.FromMinutes(1);

    private readonly IGrainFactory _grains;
    private readonly ClusterInfoCalls _calls;
    private readonly RouteTable _routes = new(throughOtherSilos: true);
    private readonly int _maxBundles;
    private readonly IWorkQueue _work;
    private readonly MonotonicClock _clock;
    private readonly CancellationTokenSource _closing = new();
    private readonly GatewayLossSignal _alarm;
    private readonly IConnector? _connector;
    private readonly BalancedConnections? _balanced;
    private readonly Dictionary<string, Front> _fronts = [];
    private HashSet<string> _silos = [];
    private FrontInfo? _view;
    private int _nextKey;
    private int _keysEnd = KeysMax;
    private bool _complete;
    private int _isRefreshing;

    /// <summary>Whether the latest attempt to connect found that a front's own address is not among the gateways.</summary>
    private volatile bool _isBehindProxy;

    public FrontTransport(
        IGrainFactory grains,
        int maxBundles,
        IWorkQueue work,
        TimeProvider time,
        GatewayLossSignal? alarm = null,
        IConnector? connector = null,
        GatewayWatch? watch = null)
    {
        _alarm = alarm ?? new GatewayLossSignal();
        _connector = connector;
        _grains = grains;
        _maxBundles = maxBundles;
        _work = work;
        _clock = new MonotonicClock(time);
        _calls = new ClusterInfoCalls(grains, watch);
        _balanced = connector is null ? null : new BalancedConnections(connector, time);
        long maxUnroutedBytes = maxBundles > 0 ? BoundedCalls.MaxBytesDuringDiscovery : BoundedCalls.MaxBytes;
        Router = new ShardRouter(new BoundedCalls(new AnyFront(grains, watch), maxUnroutedBytes), _routes);
    }

    /// <summary>A silo's front, the grain key that reaches it, and a connection for each of its lanes.</summary>
    private sealed record Front(int Key, FrontInfo Info, ConnectionSlot[] Connections, SiloRoute Route)
    {
        /// <summary>Whether the silo has missed the latest poll.</summary>
        public bool IsSilent { get; set; }

        /// <summary>Whether every lane has a connection to the silo's own address.</summary>
        public bool IsConnected => Enumerable.Range(0, Connections.Length).All(lane =>
            Route.FindOpenConnection(lane) is { } open && open == Connections[lane].Current);
    }

    public ShardRouter Router { get; }

    /// <summary>Grid's own Orleans client, which must connect before the first call, or null if the application provides one.</summary>
    public OwnClient? OwnClient { private get; init; }

    /// <inheritdoc cref="GridClientOptions.Zone"/>
    public string? Zone { private get; init; }

    /// <summary>Whether some silo has no front and there are keys left to try.</summary>
    private bool IsProbing => !_complete && _nextKey < _keysEnd;

    private IEnumerable<ConnectionSlot> Connections => _fronts.Values.SelectMany(static front => front.Connections);

    public async ValueTask<ClusterInfo> GetAsync()
    {
        if (OwnClient is not null)
            await OwnClient.ConnectForCallAsync().ConfigureAwait(false);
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
            // Only the cancelled wait exits this loop, so the connections are always closed on disposal.
            while (true)
            {
                Task lost = _alarm.NextLoss;
                await RefreshAsync().ConfigureAwait(false);

                // This also limits the rate of refreshes while primaries keep moving.
                await WaitAsync([lost], RefreshPeriod, closing).ConfigureAwait(false);
                if (FindChangeReports() is { } reports)
                    await WaitAsync([lost, .. reports], MaxRouteAge - RefreshPeriod, closing).ConfigureAwait(false);
                while (!lost.IsCompleted && !_routes.WasUsed)
                    await WaitAsync([lost], RefreshPeriod, closing).ConfigureAwait(false);
                _routes.ResetUse();
            }
        }
        catch (OperationCanceledException) when (closing.IsCancellationRequested)
        {
            SetRoutes(null);
            _balanced?.Dispose();
            foreach (ConnectionSlot connection in Connections)
                connection.Dispose();
        }
    }

    /// <summary>Returns the tasks that report route changes, or null if only polling can detect them.</summary>
    private Task[]? FindChangeReports() =>
        _fronts.Count > 0 && !IsProbing && _fronts.Values.All(static front => front is { IsSilent: false, IsConnected: true })
            ? [.. Connections.Select(static connection => connection.Current!.RoutesChanged)]
            : null;

    /// <summary>Waits for any of the events, or until the timeout.</summary>
    private async Task WaitAsync(Task[] events, TimeSpan timeout, CancellationToken closing)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(closing);
        await Task.WhenAny([.. events, Task.Delay(timeout, _clock.Time, over.Token)]).ConfigureAwait(false);
        await over.CancelAsync().ConfigureAwait(false);
        closing.ThrowIfCancellationRequested();
    }

    /// <summary>Refreshes the known fronts, and probes more keys while some silo has no front.</summary>
    private async Task RefreshAsync()
    {
        foreach (ConnectionSlot connection in Connections)
            connection.Current?.ResetRoutesChanged();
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
                MarkSilent(missed, othersRespond: newest is not null);
        }

        foreach (Front front in _fronts.Values)
            EnsureConnected(front);
        if (newest is not null && !_silos.SetEquals(newest.Silos))
        {
            // Probed keys stay pinned to their gateways, so reaching a new silo requires new keys.
            _silos = [.. newest.Silos];
            _keysEnd = _nextKey + KeysMax;
        }

        _view = newest ?? _view;
        if (_view is not null && _isBehindProxy)
            _balanced!.EnsureConnected([.. _view.Silos.Where(silo => _fronts.GetValueOrDefault(silo) is not { IsConnected: true })]);
        _complete = newest is not null && newest.Silos.All(received.Contains);
        if (newest is null)
            _nextKey = 0;
        SetRoutes(_view);
    }

    /// <summary>Moves a silent silo's calls to other silos, unless the cause may be this client's own link or upload.</summary>
    private static void MarkSilent(Front front, bool othersRespond)
    {
        front.IsSilent = true;
        if (othersRespond && !front.Route.MayBeUploading)
            front.Route.Abandon("The silo stopped responding.");
    }

    private void Remove(Front front)
    {
        _fronts.Remove(front.Info.Silo);
        front.Route.Abandon("The silo stopped responding.");
        foreach (ConnectionSlot connection in front.Connections)
            connection.Dispose();
    }

    private void EnsureConnected(Front front)
    {
        if (_connector is null || front.Info.BundleAddress is null)
            return;
        foreach ((int lane, ConnectionSlot connection) in front.Connections.Index())
            connection.EnsureConnected(cancellation => ConnectAsync(front.Info, lane, cancellation));
    }

    private async Task<RequestConnection?> ConnectAsync(FrontInfo front, int lane, CancellationToken cancellation)
    {
        RequestConnection? connection = await _connector!.ConnectAsync(front, lane, cancellation).ConfigureAwait(false);
        _isBehindProxy = connection is null;
        return connection;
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

    /// <summary>Updates a front that has responded. A broken route is replaced, and the new one keeps the open connections.</summary>
    private Front Renew(Front? front, int key, FrontInfo info)
    {
        if (front is { IsSilent: true })
            Array.ForEach(front.Connections, static connection => connection.ResetBackoff());
        if (front?.Key == key && !front.Route.IsBroken)
            return front with { Info = info, IsSilent = false };
        front?.Route.Abandon("The route to the silo was replaced.");
        ConnectionSlot[] connections = front?.Connections
            ?? [.. Enumerable.Range(0, Math.Clamp(info.Lanes, 1, Lanes.MaxCount)).Select(_ => new ConnectionSlot(_clock.Time))];

        FrontCarrier carrier = new(_grains.GetGrain<IFrontGrain>(key));
        SiloRoute route = new(
            new Lanes(connections.Length),
            lane => connections[lane].Current ?? _balanced?.Find(info.Silo),
            CreateChannel(_maxBundles),
            CreateChannel(maxInFlight: 1));
        return new Front(key, info, connections, route);

        BundleChannel CreateChannel(int maxInFlight) => new(carrier, Router, maxInFlight, _work, _clock) { SendsInline = true };
    }

    /// <summary>Behind a load balancer, Orleans reaches the front of one silo, and the others have only a connection.</summary>
    private SiloRoute? FindRoute(string silo) => _fronts.GetValueOrDefault(silo)?.Route
        ?? (_balanced?.Find(silo) is { } connection ? new SiloRoute(Lanes.One, _ => connection, bundles: null) : null);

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
        _routes.ReplicaRoutes = info is null ? [] : [.. ZoneReplicas.Choose(info, Zone).Select(ofSilo.ElementAtOrDefault)];
        _routes.Routes = [.. primaries.Select((route, shard) => route ?? (all.Length == 0 ? null : all[shard % all.Length]))];
    }
}
