using System.Net;
using Grid.Client.Control;
using Grid.Client.Security;
using Grid.Formats;
using Grid.Transport.Connections;
using Microsoft.Extensions.Options;

namespace Grid.Client.Connections;

/// <summary>Opens the connections that a client lacks, in the background. The same search serves every network.</summary>
/// <remarks>
/// <para>
/// Without a connection, it dials all configured and learned addresses. With one, it dials each missing silo at its own address. If that
/// fails, the configured addresses may be load balancers, so it dials them repeatedly and keeps one connection to each silo that it
/// reaches.
/// </para>
/// <para>Thread-safe. No call waits for a missing silo, because the other silos forward its requests.</para>
/// </remarks>
internal sealed class SiloSearch(
    ClusterTarget target, IGatewayDialer dialer, ConnectionTable table, TimeProvider time, Action onDialed, CancellationToken closing)
{
    /// <summary>A search ends after this many attempts for each silo, because a load balancer may never choose some of them.</summary>
    private const int AttemptsPerSilo = 2;

    /// <summary>A load balancer can choose a frozen silo, so a slow attempt does not hold up the next ones.</summary>
    private const int MaxAttemptsPerSeed = 4;

    /// <summary>A load balancer can also choose a silo that has not been upgraded yet, or one with an outdated setting.</summary>
    private const int AttemptsUntilRefusal = 3;

    private static readonly TimeSpan SlowAttempt = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ResolvePeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ConnectedResolvePeriod = TimeSpan.FromSeconds(5);
    private static readonly Backoff OutageBackoff = Backoff.FromMilliseconds(25, 400);
    private static readonly Backoff RefusalBackoff = Backoff.FromMilliseconds(500, 5000);
    private static readonly Backoff LostSiloBackoff = Backoff.FromMilliseconds(250, 5000);
    private static readonly Backoff UnreachableBackoff = Backoff.FromMilliseconds(1000, 300_000);

    private readonly Lock _lock = new();
    private Dictionary<Seed, Attempts> _seeds = [];
    private Dictionary<string, Attempts> _silos = [];
    private Task _resolving = Task.CompletedTask;
    private Task _balancing = Task.CompletedTask;
    private HashSet<string> _balanced = [];
    private Attempts _searches = new();
    private Exception? _resolveFailure;
    private TimeSpan _resolveAt;
    private TimeSpan _outageAt;
    private bool? _isConnected;
    private bool _hasEverConnected;

    private TimeSpan Now => time.GetElapsedTime(0);

    /// <summary>Returns the most informative failure since the last connection, or null if no attempt has failed.</summary>
    /// <param name="isFinal">Whether every configured address has been tried since then.</param>
    public Exception? FindFailure(out bool isFinal)
    {
        lock (_lock)
        {
            Attempts[] seeds = [.. _seeds.OrderBy(static seed => seed.Key.IsAlternate).Select(static seed => seed.Value)];
            isFinal = _seeds.Count == 0 || _seeds.All(static seed => seed.Value.Failure is not null);
            Exception[] failures = [.. seeds.Concat(_silos.Values).Select(static attempts => attempts.Failure).OfType<Exception>()];
            return Array.Find(failures, static failure => failure is GridAccessDeniedException)
                ?? seeds.Select(static seed => seed.Failure).OrderBy(RankOf).FirstOrDefault(static failure => failure is not null)
                ?? _resolveFailure;
        }

        static int RankOf(Exception? failure) => failure switch
        {
            GridException => 0,
            CertificateProblemException => 1,
            IOException => 2,
            _ => 3,
        };
    }

    /// <summary>Returns the reason why retries are futile until a setting changes, or null. Call this only without a connection.</summary>
    public Exception? FindRefusal()
    {
        lock (_lock)
        {
            Exception? failure = FindFailure(out bool isFinal);
            if (failure is GridAccessDeniedException)
                return _seeds.Values.Any(static seed => seed is { Failure: null, InFlight: > 0 }) && !HasWaited ? null : failure;

            // Once the settings have worked, another cluster at an address only means that the address was reused.
            if (_hasEverConnected)
                return null;
            if (failure is OptionsValidationException or FileNotFoundException)
                return failure;
            bool isRepeated = _seeds.Values.Any(seed => seed.Failure == failure && seed.Failures >= AttemptsUntilRefusal);
            return failure is GridException && isRepeated && isFinal ? failure : null;
        }
    }

    /// <summary>Whether no attempt to connect is in progress.</summary>
    public bool IsIdle
    {
        get
        {
            lock (_lock)
            {
                return _resolving.IsCompleted && _balancing.IsCompleted
                    && _seeds.Values.Concat(_silos.Values).All(static attempts => attempts.InFlight == 0);
            }
        }
    }

    /// <summary>Whether the outage has lasted long enough that silent addresses no longer delay the report of a rejected login.</summary>
    private bool HasWaited => Now - _outageAt >= SlowAttempt;

    /// <summary>Starts the attempts that are due.</summary>
    /// <param name="routes">The latest description of the cluster, or null.</param>
    /// <param name="wanted">The silos to which the client sends requests.</param>
    public void Step(ClusterRoutes? routes, IReadOnlyList<SiloEntry> wanted)
    {
        lock (_lock)
        {
            bool isConnected = table.IsConnected;
            if (!isConnected && _isConnected is not false)
                BeginOutage();
            _isConnected = isConnected;
            _silos = routes?.Silos.ToDictionary(static silo => silo.Name, silo => _silos.GetValueOrDefault(silo.Name) ?? new()) ?? [];
            if (!isConnected || !target.Discovery)
                ResolveIfDue();
            if (!isConnected)
                DialSeeds();
            if (routes is null)
                return;
            foreach (SiloEntry silo in target.Discovery ? (isConnected ? wanted : routes.Silos) : wanted.Where(IsConfigured))
                DialSilo(silo, isConnected ? routes.Lanes : 1);
            if (isConnected && !routes.HasQuota)
                SearchBehindProxies(routes, wanted);
        }
    }

    private static IPEndPoint? AddressOf(SiloEntry silo) =>
        IPEndPoint.TryParse(silo.Address ?? "", out IPEndPoint? address) ? address : null;

    private Attempts? FindSeed(IPEndPoint? address) => _seeds.FirstOrDefault(seed => seed.Key.Address.Equals(address)).Value;

    private bool IsConfigured(SiloEntry silo) => FindSeed(AddressOf(silo)) is not null;

    private void BeginOutage()
    {
        _outageAt = Now;
        _resolveAt = TimeSpan.Zero;
        foreach (Attempts attempts in _seeds.Values.Concat(_silos.Values))
            attempts.Reset();
    }

    private void ResolveIfDue()
    {
        if (!_resolving.IsCompleted || Now < _resolveAt)
            return;
        _resolveAt = Now + (_isConnected is true ? ConnectedResolvePeriod : ResolvePeriod);
        _resolving = Task.Run(ResolveAsync, CancellationToken.None);
    }

    private async Task ResolveAsync()
    {
        try
        {
            Seed[] seeds = await target.ResolveAsync().WaitAsync(ConnectionSlot.DefaultConnectTimeout, time, closing).ConfigureAwait(false);
            lock (_lock)
            {
                _seeds = seeds.Distinct().ToDictionary(static seed => seed, seed => _seeds.GetValueOrDefault(seed) ?? new());
                _resolveFailure = seeds.Length == 0 ? new IOException("there is no gateway address") : null;
            }

            // An operator moves clients to a standby by changing the addresses of a name.
            if (!target.Discovery && seeds.Length > 0)
                table.KeepOnly(Array.ConvertAll(seeds, static seed => seed.Address));
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            lock (_lock)
                _resolveFailure = failure;
        }

        onDialed();
    }

    private void DialSeeds()
    {
        bool triesAlternates = Now - _outageAt >= SlowAttempt / 2 || _seeds.Values.Any(static seed => seed.Failure is not null);
        foreach ((Seed seed, Attempts attempts) in _seeds)
        {
            bool isDue = attempts.InFlight == 0
                ? Now >= attempts.NotBefore
                : attempts.InFlight < MaxAttemptsPerSeed && Now - attempts.StartedAt >= SlowAttempt;
            if (isDue && (!seed.IsAlternate || triesAlternates || attempts.WasReached))
                _ = DialSeed(seed, attempts);
        }
    }

    private Task DialSeed(Seed seed, Attempts attempts) =>
        Dial(attempts, seed.Address, lane: 0, cancellation => dialer.ConnectToAnyAsync(seed.Address, () => ListPeersOf(seed), cancellation));

    /// <summary>The two families of a name vote apart, because a silo listens on only one of them.</summary>
    private IPEndPoint[] ListPeersOf(Seed seed)
    {
        lock (_lock)
            return [.. _seeds.Keys.Where(other => other.IsAlternate == seed.IsAlternate).Select(static other => other.Address)];
    }

    private void DialSilo(SiloEntry silo, int lanes)
    {
        Attempts attempts = _silos[silo.Name];
        if (attempts.InFlight > 0 || Now < attempts.NotBefore || AddressOf(silo) is not { } address)
            return;
        if (FindSeed(address) is { } seed && (seed.InFlight > 0 || _isConnected is false))
            return;
        for (int lane = 0; lane < lanes; lane++)
        {
            if (table.FindOpen(silo.Name, lane) is not null)
                continue;
            int? named = lanes > 1 ? lane : null;
            _ = Dial(attempts, address, lane, cancellation => dialer.ConnectToSiloAsync(address, silo.Name, named, cancellation));

            // An address that may be unreachable gets one attempt, not one for each lane.
            if (!attempts.WasReached || attempts.Failures > 0)
                return;
        }
    }

    private void SearchBehindProxies(ClusterRoutes routes, IReadOnlyList<SiloEntry> wanted)
    {
        HashSet<string> missing = [.. wanted.Where(IsUnreachable).Select(static silo => silo.Name)];
        if (missing.Count == 0)
            _balanced.Clear();
        if (missing.Count == 0 || !_balancing.IsCompleted)
            return;
        if (!missing.IsSubsetOf(_balanced))
            _searches = new Attempts();
        _balanced = missing;
        if (Now < _searches.NotBefore)
            return;
        _searches.NotBefore = Now + UnreachableBackoff.GetDelay(++_searches.Failures);
        ResolveIfDue();
        Task resolved = _resolving;
        _balancing = Task.Run(() => SearchAsync(resolved, routes, [.. missing]), CancellationToken.None);

        bool IsUnreachable(SiloEntry silo)
        {
            Attempts own = _silos[silo.Name];
            bool isBeingDialed = own is { InFlight: > 0, Failures: 0 } && Now - own.StartedAt < SlowAttempt / 4;
            return silo.Address != "" && !isBeingDialed && table.FindOpen(silo.Name, lane: 0) is null;
        }
    }

    private async Task SearchAsync(Task resolved, ClusterRoutes routes, string[] missing)
    {
        await resolved.ConfigureAwait(false);
        KeyValuePair<Seed, Attempts>[] proxies;
        lock (_lock)
        {
            IPEndPoint?[] own = Array.ConvertAll(routes.Silos, AddressOf);
            proxies = [.. _seeds.Where(seed => !own.Contains(seed.Key.Address) && (!seed.Key.IsAlternate || seed.Value.WasReached))];
        }

        int attempts = proxies.Length == 0 ? 0 : Math.Max(AttemptsPerSilo * routes.Silos.Length, proxies.Length);
        for (int i = 0; i < attempts && !closing.IsCancellationRequested; i++)
        {
            if (Array.TrueForAll(missing, silo => table.FindOpen(silo, lane: 0) is not null))
                return;
            (Seed seed, Attempts ofSeed) = proxies[i % proxies.Length];
            await DialSeed(seed, ofSeed).ConfigureAwait(false);
        }
    }

    private Task Dial(Attempts attempts, IPEndPoint address, int lane, Func<CancellationToken, Task<RequestConnection>> connect)
    {
        lock (_lock)
        {
            attempts.InFlight++;
            attempts.StartedAt = Now;
        }

        return Task.Run(() => DialAsync(attempts, address, lane, connect), CancellationToken.None);
    }

    private async Task DialAsync(Attempts attempts, IPEndPoint address, int lane, Func<CancellationToken, Task<RequestConnection>> connect)
    {
        using CancellationTokenSource timeout = new(ConnectionSlot.DefaultConnectTimeout, time);
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(closing, timeout.Token);
        Exception? failure = null;
        try
        {
            table.Add(await connect(deadline.Token).ConfigureAwait(false), lane, address);
        }
        catch (Exception fault) when (fault is not OutOfMemoryException)
        {
            failure = timeout.IsCancellationRequested ? new TimeoutException("the attempt to connect timed out") : fault;
        }

        lock (_lock)
        {
            attempts.InFlight--;
            attempts.Failure = failure;
            attempts.Failures = failure is null ? 0 : attempts.Failures + 1;
            attempts.WasReached |= failure is null;
            attempts.NotBefore = failure is null ? attempts.StartedAt + MinInterval : Now + DelayAfter(attempts);
            if (failure is null)
            {
                _hasEverConnected = true;
                _isConnected = true;
            }
        }

        onDialed();
    }

    private TimeSpan DelayAfter(Attempts attempts)
    {
        if (attempts.Failure is GridAccessDeniedException || attempts is { Failure: GridException, Failures: >= AttemptsUntilRefusal })
            return RefusalBackoff.GetDelay(attempts.Failures);
        bool isExpectedBack = attempts.WasReached || _seeds.ContainsValue(attempts);
        Backoff backoff = !isExpectedBack ? UnreachableBackoff : table.IsConnected ? LostSiloBackoff : OutageBackoff;
        return backoff.GetDelay(attempts.Failures, Random.Shared.NextDouble());
    }

    /// <summary>The attempts to connect to one address.</summary>
    private sealed class Attempts
    {
        public int InFlight { get; set; }

        public int Failures { get; set; }

        public Exception? Failure { get; set; }

        public bool WasReached { get; set; }

        public TimeSpan StartedAt { get; set; }

        public TimeSpan NotBefore { get; set; }

        /// <summary>Ends the backoff, but keeps a connection that closes at once from being reopened in a tight loop.</summary>
        public void Reset()
        {
            NotBefore = StartedAt == TimeSpan.Zero ? TimeSpan.Zero : StartedAt + MinInterval;
            Failures = 0;
            Failure = null;
        }
    }
}
