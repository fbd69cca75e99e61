using System.Diagnostics;
using Grid.Client.Compatibility;
using Grid.Client.Contracts;
using Grid.Client.Control;
using Grid.Client.Routes;
using Grid.Client.Security;
using Grid.Formats.Buffers;
using Grid.Transport;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Client.Connections;

/// <summary>
/// The transport of an external client that uses only its own connections. Keeps them and the routes current. Thread-safe.
/// </summary>
/// <remarks>
/// A batch goes to its primary's silo, or else to any silo, which forwards it. Without any connection it is not sent, and its pipeline
/// retries it until its callers time out. Silos report route changes, so the client does not poll.
/// </remarks>
internal sealed partial class DirectTransport : IGridTransport, IShardTransport
{
    private static readonly TimeSpan OutageStep = TimeSpan.FromMilliseconds(25);

    /// <summary>Limits the rate of refreshes while primaries keep moving.</summary>
    private static readonly TimeSpan RefreshPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleRefreshPeriod = TimeSpan.FromSeconds(5);

    /// <summary>The longest time without a refresh while the client is in use and no silo reports a change.</summary>
    private static readonly TimeSpan MaxRouteAge = TimeSpan.FromMinutes(1);

    /// <summary>How long a query waits for a connection. Its caller retries, and can report the cause meanwhile.</summary>
    private static readonly TimeSpan QueryConnectWait = TimeSpan.FromMilliseconds(500);

    private readonly ClusterTarget _target;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly RouteTable _routes = new(throughOtherSilos: true);
    private readonly CancellationTokenSource _closing = new();
    private readonly ConnectionTable _table;
    private readonly SiloSearch _search;
    private TaskCompletionSource _wake = CreateSignal();
    private TaskCompletionSource _stepped = CreateSignal();
    private volatile ControlChannel[] _channels = [];
    private volatile Exception? _refusal;
    private volatile Exception? _failure;
    private volatile bool _isStale;
    private volatile bool _hasConnected;
    private int _events;
    private int _losses;
    private int _isStarted;

    // Only the loop uses these.
    private Task<ClusterRoutes?>? _survey;
    private ClusterRoutes? _view;
    private SiloEntry[] _wanted = [];
    private long _surveyedAt;
    private bool _needsSurvey = true;
    private string? _logged;

    /// <param name="target">The cluster.</param>
    /// <param name="dialer">Opens the connections.</param>
    /// <param name="time">The clock of the retries. It is not the application's, which a test may never advance.</param>
    /// <param name="loggers">Creates the log.</param>
    public DirectTransport(ClusterTarget target, IGatewayDialer dialer, TimeProvider time, ILoggerFactory loggers)
    {
        _target = target;
        _time = time;

        // Operators filter by this category.
        _logger = loggers.CreateLogger("Grid.Client.Hosting.OwnClient");
        _table = new ConnectionTable(OnEvent);
        _search = new SiloSearch(target, dialer, _table, time, () => OnEvent(ConnectionEvent.Dialed), _closing.Token);
        Router = new ShardRouter(this, _routes);
        target.Choice.Refused += _table.PingAll;
    }

    public ShardRouter Router { get; }

    /// <inheritdoc cref="GridClientOptions.Zone"/>
    public string? Zone { private get; init; }

    /// <summary>Returns a further sentence for the error when no silo responds, or an empty string.</summary>
    public Func<string> Advice { private get; init; } = static () => "";

    public async ValueTask<ClusterInfo> GetAsync()
    {
        ControlChannel channel = await ConnectAsync(QueryConnectWait, isQuery: true, untilFailure: false, default).ConfigureAwait(false);
        return await channel.CallAsync(ControlMethod.GetClusterInfo, [], ControlJson.Default.ClusterInfo).ConfigureAwait(false);
    }

    /// <summary>Waits until the client has routes, and returns a connection for control calls. The first call starts the search.</summary>
    /// <exception cref="GridUnavailableException">No silo responded in time, or a certificate was rejected.</exception>
    /// <exception cref="GridException">The silos refuse the client.</exception>
    /// <exception cref="OptionsValidationException">A certificate cannot be used.</exception>
    public Task<ControlChannel> ConnectAsync(TimeSpan timeout, CancellationToken cancellation) =>
        ConnectAsync(timeout, isQuery: false, untilFailure: false, cancellation);

    /// <summary>Does the same as <see cref="ConnectAsync(TimeSpan, CancellationToken)"/>, but tries each address only once.</summary>
    public Task ConnectOnceAsync(TimeSpan timeout, CancellationToken cancellation) =>
        ConnectAsync(timeout, isQuery: true, untilFailure: true, cancellation);

    public void Dispose()
    {
        _target.Choice.Refused -= _table.PingAll;

        // The source has no timer, and attempts that are starting still need its token.
        _closing.Cancel();
        _table.Dispose();
        Signal(ref _wake);
        Signal(ref _stepped);
    }

    /// <summary>Rejects a batch for which no connection is open. A synchronous exception proves that it was not sent.</summary>
    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request) => throw (_refusal switch
    {
        GridAccessDeniedException denial => Refusals.Repeat(denial),
        _ when _failure is { } failure => new RequestLostException($"The client has no connection to a silo: {ClauseOf(failure)}."),
        _ => (Exception)new RequestLostException("No connection to a silo accepts requests."),
    });

    private static TaskCompletionSource CreateSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private static void Signal(ref TaskCompletionSource signal) => Interlocked.Exchange(ref signal, CreateSignal()).SetResult();

    private static string ClauseOf(Exception? failure) => failure?.Message.TrimEnd('.') ?? "no response yet";

    private async Task<ControlChannel> ConnectAsync(TimeSpan timeout, bool isQuery, bool untilFailure, CancellationToken cancellation)
    {
        if (Interlocked.Exchange(ref _isStarted, 1) == 0)
            ThreadPool.UnsafeQueueUserWorkItem(static self => _ = self.RunAsync(), this, preferLocal: false);
        for (long began = Stopwatch.GetTimestamp(); ;)
        {
            Task stepped = Volatile.Read(ref _stepped).Task;
            ObjectDisposedException.ThrowIf(_closing.IsCancellationRequested, typeof(IGrid));
            if (Array.Find(_channels, static channel => channel.Connection.IsOpen) is { } open)
                return open;
            if (_refusal is { } refusal)
                throw ToError(refusal, isQuery && !untilFailure);
            TimeSpan rest = timeout - Stopwatch.GetElapsedTime(began);
            if (rest <= TimeSpan.Zero || (untilFailure && HasFailedEverywhere()) || (!isQuery && HasWrongCertificate()))
                throw Missing(isQuery ? null : timeout);
            await stepped.WaitAsync(rest, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
        }
    }

    private static Exception ToError(Exception refusal, bool isForCall) => refusal switch
    {
        GridException grid => Refusals.Repeat(grid),
        OptionsValidationException when !isForCall => refusal,
        _ => new GridUnavailableException($"Cannot connect to the cluster: {ClauseOf(refusal)}.", refusal) { IsPermanent = true },
    };

    private bool HasFailedEverywhere() => _search.FindFailure(out bool isFinal) is not (null or GridException) && isFinal;

    /// <summary>Once the settings have worked, a rejected certificate is an outage, which its renewal ends.</summary>
    private bool HasWrongCertificate() =>
        !_hasConnected && _search.FindFailure(out bool isFinal) is CertificateProblemException && isFinal;

    private GridUnavailableException Missing(TimeSpan? waited)
    {
        Exception? failure = _search.FindFailure(out _);
        if (failure is CertificateProblemException)
            return new GridUnavailableException($"Cannot connect to cluster '{_target.ClusterId}': {failure.Message}.");
        string within = waited is { } time ? $" within {time.TotalSeconds:0.#} s" : "";
        return new GridUnavailableException(
            $"No silo of cluster '{_target.ClusterId}' responded at {_target.Where}{within}: {ClauseOf(failure)}. If none runs there, " +
            $"start one, for example with 'grid serve', or set {_target.Setting} to the HOST:PORT of a running gateway.{Advice()}");
    }

    private void OnEvent(ConnectionEvent change)
    {
        if (change == ConnectionEvent.RoutesChanged)
            _isStale = true;
        else
            Interlocked.Increment(ref _events);
        if (change == ConnectionEvent.Lost)
            Interlocked.Increment(ref _losses);
        Signal(ref _wake);
    }

    private async Task RunAsync()
    {
        while (true)
        {
            Task wake = Volatile.Read(ref _wake).Task;
            if (_closing.IsCancellationRequested)
                return;
            Step();
            Signal(ref _stepped);
            TimeSpan pause = _channels.Length == 0 ? OutageStep : RefreshPeriod / 4;
            await wake.WaitAsync(IsSettled ? RefreshPeriod : pause, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool IsSettled =>
        !_isStale && !_needsSurvey && _channels.Length > 0 && Array.TrueForAll(_wanted, silo => _table.FindOpen(silo.Name, 0) is not null);

    private void Step()
    {
        bool hasChanged = Interlocked.Exchange(ref _events, 0) > 0;
        if (Interlocked.Exchange(ref _losses, 0) > 0)
        {
            _needsSurvey = true;
            _table.PingAll();
        }

        if (_survey is { IsCompleted: true, Result: var view })
        {
            _survey = null;
            _view = view ?? _view;
            _isStale |= view is null || Array.Exists(view.Silos, static silo => silo.Address is null);
            hasChanged = true;
        }

        if (hasChanged)
            SetRoutes();
        _search.Step(_view, _wanted);
        bool isConnected = _table.IsConnected;
        _needsSurvey |= !isConnected;
        if (isConnected && _survey is null && IsSurveyDue())
            StartSurvey();
        _refusal = isConnected ? null : _search.FindRefusal();
        _failure = isConnected ? null : _search.FindFailure(out _);
        LogProgress(isConnected);
    }

    private bool IsSurveyDue()
    {
        TimeSpan age = _time.GetElapsedTime(_surveyedAt);
        bool isUsed = _routes.WasUsed || _view is null;
        return _needsSurvey || (_isStale ? age >= (isUsed ? RefreshPeriod : IdleRefreshPeriod) : isUsed && age >= MaxRouteAge);
    }

    private void StartSurvey()
    {
        _needsSurvey = false;
        _isStale = false;
        _routes.ResetUse();
        _surveyedAt = _time.GetTimestamp();
        _survey = RouteSurvey.RunAsync(_table.OnePerSilo(), _time);
        _survey.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(() => Signal(ref _wake));
    }

    private void SetRoutes()
    {
        if (_view is not { } view)
            return;
        int[] replicas = ZoneReplicas.Choose(view.SiloOfShard, view.Silos, Zone);
        DirectRoute?[] ofSilo = Array.ConvertAll(view.Silos, silo => _table.CreateRoute(silo.Name, view.Lanes));
        SiloIdentity[] names = Array.ConvertAll(view.Silos, static silo => new SiloIdentity(silo.Name, silo.Address));

        // A silo that the view omits forwards requests only if no other one can.
        ControlChannel[] connected = _table.OnePerSilo();
        ControlChannel[] listed = Array.FindAll(connected, one => Array.Exists(view.Silos, silo => silo.Name == one.Connection.Silo));
        ControlChannel[] usable = listed.Length > 0 ? listed : connected;
        DirectRoute[] any = [.. usable.Select(one => _table.CreateRoute(one.Connection.Silo!, view.Lanes)).OfType<DirectRoute>()];

        int count = view.SiloOfShard.Length;
        DirectRoute?[] primaries = new DirectRoute?[count];
        DirectRoute?[] routes = new DirectRoute?[count];
        for (int shard = 0; shard < count; shard++)
        {
            primaries[shard] = ofSilo.ElementAtOrDefault(view.SiloOfShard[shard]);
            routes[shard] = primaries[shard] ?? (any.Length == 0 ? null : any[shard % any.Length]);
        }

        _routes.Silos = Array.ConvertAll(view.SiloOfShard, names.ElementAtOrDefault);
        _routes.PrimaryRoutes = primaries;
        _routes.ReplicaRoutes = Array.ConvertAll(replicas, ofSilo.ElementAtOrDefault);
        _routes.Routes = routes;
        _wanted = [.. view.Silos.Where((_, silo) => view.SiloOfShard.Contains(silo) || replicas.Contains(silo))];
        _channels = usable;
    }

    /// <summary>Logs the first failure of a client that has never connected, each new refusal, and their end.</summary>
    private void LogProgress(bool isConnected)
    {
        _hasConnected |= isConnected;
        if (isConnected && _logged is not null)
        {
            LogConnected(_logger, _target.ClusterId, _target.Where);
            _logged = null;
        }

        bool isFirst = !_hasConnected && _logged is null && HasFailedEverywhere();
        if ((_refusal ?? (isFirst ? _failure : null)) is { } cause && ClauseOf(cause) != _logged)
            LogWaiting(_logger, _target.ClusterId, _target.Where, _logged = ClauseOf(cause));
    }

    [LoggerMessage(EventId = 1201, Level = LogLevel.Warning,
        Message = "No silo of cluster '{Cluster}' has responded at {Where} yet ({Trouble}); retrying")]
    private static partial void LogWaiting(ILogger logger, string cluster, string where, string trouble);

    [LoggerMessage(EventId = 1202, Level = LogLevel.Information, Message = "Connected to cluster '{Cluster}' at {Where}")]
    private static partial void LogConnected(ILogger logger, string cluster, string where);
}
