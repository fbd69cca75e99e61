using Grid.Client.Contracts;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Hosting;

/// <summary>
/// The transport of an external client. Sends batches to the silos of their primaries (<see cref="SiloRoute"/>), or calls the shard grains
/// while no route is known. Discovers the silos' fronts in the background while it is in use.
/// </summary>
/// <remarks>
/// Orleans pins each front key to a gateway of its choice, so this class probes keys until every silo with a gateway has one. Batches for
/// other silos go through any front, which forwards them.
/// </remarks>
internal sealed class FrontTransport : IGridTransport
{
    /// <summary>The maximum number of keys probed for one set of silos, since some silos may have no gateway.</summary>
    private const int KeysMax = 256;
    private const int KeysPerLook = 4;
    private static readonly TimeSpan LookPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LookTimeout = TimeSpan.FromMilliseconds(500);

    private readonly IGrainFactory _grains;
    private readonly UnbundledTransport _plain;
    private readonly RoutingTransport _routing;
    private readonly int _maxBundles;
    private readonly IWorkQueue _work;
    private readonly MonotonicClock _clock;
    private readonly CancellationTokenSource _closing = new();
    private readonly GatewayLossSignal _alarm;
    private readonly IConnector? _connector;
    private readonly Dictionary<string, Front> _fronts = [];
    private HashSet<string> _silos = [];
    private int _nextKey;
    private int _keysEnd = KeysMax;
    private bool _complete;
    private int _looking;
    private bool _used;

    public FrontTransport(
        IGrainFactory grains, int maxBundles, IWorkQueue work, TimeProvider time, GatewayLossSignal? alarm = null, IConnector? connector = null)
    {
        _alarm = alarm ?? new GatewayLossSignal();
        _connector = connector;
        _grains = grains;
        _maxBundles = maxBundles;
        _work = work;
        _clock = new MonotonicClock(time);
        _plain = new UnbundledTransport(grains);
        _routing = new RoutingTransport(_plain, throughOtherSilos: true);
    }

    /// <summary>A silo's front and the grain key that reaches it.</summary>
    private sealed record Front(int Key, ConnectionSlot Connection, SiloRoute Route);

    public IShardTransport ForWaiting => _plain;

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        NoteUse();
        return _routing.ExecuteAsync(shard, request);
    }

    public bool CanSendInline(int shard) => _routing.CanSendInline(shard);

    public RequestConnection? FindConnection(int shard)
    {
        NoteUse();
        return _routing.FindConnection(shard);
    }

    public void Send(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        NoteUse();
        _routing.Send(shard, request, receiver, inline);
    }

    public Task<FormatLevelRefusal?> RaiseFormatLevelAsync() => _plain.RaiseFormatLevelAsync();

    public async ValueTask<ClusterInfo> GetAsync()
    {
        ClusterInfo info = await _plain.GetAsync().ConfigureAwait(false);
        if (_maxBundles > 0 && Interlocked.Exchange(ref _looking, 1) == 0)
            _ = KeepLookingAsync(_closing.Token);
        return info;
    }

    public void Dispose()
    {
        _closing.Cancel();
        _closing.Dispose();
    }

    private void NoteUse()
    {
        if (!Volatile.Read(ref _used))
            Volatile.Write(ref _used, true);
    }

    private async Task KeepLookingAsync(CancellationToken closing)
    {
        try
        {
            // Only the cancelled wait exits this loop, so the connections are always closed on disposal.
            while (true)
            {
                Task lost = _alarm.NextLoss;
                await LookAsync().ConfigureAwait(false);
                do
                    await WaitAsync(lost, closing).ConfigureAwait(false);
                while (!lost.IsCompleted && !Volatile.Read(ref _used));
                Volatile.Write(ref _used, false);
            }
        }
        catch (OperationCanceledException) when (closing.IsCancellationRequested)
        {
            SetRoutes(null);
            foreach (Front front in _fronts.Values)
                front.Connection.Dispose();
        }
    }

    /// <summary>Waits for the refresh interval, or until a gateway connection is lost.</summary>
    private async Task WaitAsync(Task lost, CancellationToken closing)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(closing);
        await Task.WhenAny(lost, Task.Delay(LookPeriod, _clock.Time, over.Token)).ConfigureAwait(false);
        await over.CancelAsync().ConfigureAwait(false);
        closing.ThrowIfCancellationRequested();
    }

    /// <summary>Refreshes the known fronts, and probes more keys while some silo has no front.</summary>
    private async Task LookAsync()
    {
        List<int> keys = [.. _fronts.Values.Select(static front => front.Key)];
        for (int i = 0; i < KeysPerLook && _nextKey < _keysEnd && !_complete; i++)
            keys.Add(_nextKey++);
        (int Key, FrontInfo? Info)[] answers = await Task.WhenAll(keys.Select(AskAsync)).ConfigureAwait(false);
        FrontInfo? newest = null;
        HashSet<string> heard = [];
        foreach ((int key, FrontInfo? info) in answers)
        {
            if (info is null)
                continue;
            newest = info;
            if (!heard.Add(info.Silo))
                continue;
            Front front = _fronts[info.Silo] = Renew(_fronts.GetValueOrDefault(info.Silo), key);
            if (_connector is { } connector && info.BundleAddress is not null)
                front.Connection.EnsureConnected(cancellation => connector.ConnectAsync(info, cancellation));
        }

        foreach (string silo in _fronts.Keys.Where(silo => !heard.Contains(silo)).ToArray())
        {
            _fronts.Remove(silo, out Front? gone);
            gone!.Route.Abandon("The silo stopped responding.");
            gone.Connection.Dispose();
        }

        if (newest is not null && !_silos.SetEquals(newest.Silos))
        {
            // Probed keys stay pinned to their gateways, so reaching a new silo requires new keys.
            _silos = [.. newest.Silos];
            _keysEnd = _nextKey + KeysMax;
        }

        if (newest is not null)
            _plain.HasUsers = newest.HasUsers;
        _complete = newest is not null && newest.Silos.All(_fronts.ContainsKey);
        if (_fronts.Count == 0)
            _nextKey = 0;
        SetRoutes(newest);
    }

    private async Task<(int Key, FrontInfo? Info)> AskAsync(int key)
    {
        try
        {
            return (key, await _grains.GetGrain<IFrontGrain>(key).DescribeAsync().AsTask().WaitAsync(LookTimeout, _clock.Time).ConfigureAwait(false));
        }
        catch (Exception fault) when (fault is not OutOfMemoryException)
        {
            // No front is reachable by this key now. Plain grain calls still work, and discovery continues.
            return (key, null);
        }
    }

    /// <summary>Returns the same front if its route is healthy. Otherwise creates a new route, which keeps an open connection.</summary>
    private Front Renew(Front? front, int key)
    {
        if (front?.Key == key && !front.Route.IsBroken)
            return front;
        front?.Route.Abandon("The route to the silo was replaced.");
        ConnectionSlot connection = front?.Connection ?? new ConnectionSlot(_clock.Time);

        // Divert a broken route's batches through another front. A plain call gets no response if its target silo dies.
        BundleChannel bundles = new(new FrontCarrier(_grains.GetGrain<IFrontGrain>(key)), _routing, _maxBundles, _work, _clock);
        return new Front(key, connection, new SiloRoute(() => connection.Current, bundles));
    }

    private void SetRoutes(FrontInfo? info)
    {
        SiloRoute[] all = [.. _fronts.OrderBy(static front => front.Key, StringComparer.Ordinal).Select(static front => front.Value.Route)];
        SiloRoute?[] primaries = info is null
            ? []
            : [.. info.SiloOfShard.Select(silo => (uint)silo < (uint)info.Silos.Length ? _fronts.GetValueOrDefault(info.Silos[silo])?.Route : null)];
        _routing.PrimaryRoutes = primaries;
        _routing.Routes = [.. primaries.Select((route, shard) => route ?? (all.Length == 0 ? null : all[shard % all.Length]))];
    }
}
