using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Routes;
using Grid.Client.Security;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;

namespace Grid.Regions;

/// <summary>
/// An Orleans client of another cluster. It uses only the one address, and the silo behind it forwards the calls, so a load balancer can
/// choose any silo. It logs nothing, because the link reports its failures.
/// </summary>
internal sealed class RegionConnection : IAsyncDisposable
{
    /// <summary>The messages of a client name its settings, for which a link has options.</summary>
    private const string SecurityAdvice =
        $" A link takes its security settings from the user and certificate options of 'grid follow', and uses TLS with {RegionUrl.Encrypted}://.";

    private static readonly TimeSpan CallTime = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan StopTime = TimeSpan.FromSeconds(2);

    private readonly RegionUrl _url;
    private readonly ServiceProvider _services;
    private readonly IHostedService[] _parts;
    private readonly ClusterQuery _query;
    private readonly GatewayLossSignal _gateways = new();
    private readonly CancellationTokenSource _closing = new();
    private Task? _connected;
    private Task _lost = Task.CompletedTask;
    private volatile string _failureReason = "no response yet";

    public RegionConnection(RegionUrl url, ClusterSecurity security, TimeProvider time)
    {
        _url = url;
        IServiceCollection services = new ServiceCollection()
            .AddSingleton<ILoggerFactory>(NullLoggerFactory.Instance)
            .AddSingleton(time)
            .AddSingleton(security)
            .AddSingleton<GatewayCountChangedHandler>(_gateways.OnCountChanged)
            .AddSingleton<IClientConnectionRetryFilter>(new RetryFilter(this))
            .Configure<ClientMessagingOptions>(static messaging => messaging.ResponseTimeout = CallTime);
        ClientMiddleware.AddTo(services);
        GatewayWatch.AddTo(services);
        ConnectionText target = ConnectionText.ParseForClient($"{url.Gateway};cluster={url.ClusterId}", "The link's address");
        _services = services.AddOrleansClient(client => ConfiguredClustering.UseConnectionString(client, target)).BuildServiceProvider();
        _query = new ClusterQuery(_services);
        _parts = [.. _services.GetServices<IHostedService>()];
    }

    public IGrainFactory Grains => _services.GetRequiredService<IGrainFactory>();

    /// <exception cref="IOException">No silo has accepted the connection in time.</exception>
    /// <exception cref="GridException">The silo has rejected the connection.</exception>
    public async Task OpenAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        try
        {
            _connected ??= Task.Run(StartAsync, CancellationToken.None);
            await _connected.WaitAsync(timeout, cancellation);
            _lost = _gateways.NextLoss;
        }
        catch (TimeoutException)
        {
            string advice = _query.CertificateProblem is null ? "" : SecurityAdvice;
            throw new IOException($"Cannot connect to cluster '{_url.ClusterId}' at {_url.Gateway}: {_failureReason}.{advice}");
        }
        catch (GridException refusal) when (refusal is GridAccessDeniedException or GridUnavailableException { IsPermanent: true })
        {
            throw new GridException(refusal.Message + SecurityAdvice, refusal);
        }
    }

    /// <inheritdoc cref="RegionCluster.WaitAsync{T}"/>
    public async Task WatchAsync(Task call, string? silo)
    {
        Task watched = GatewayWatch.Find(_services)!.WaitAsync(call, silo: silo, maxSilence: MaxSilence);
        watched.Ignore();
        if (await Task.WhenAny(watched, _lost) != watched)
            throw new IOException($"The connection to {_url.Gateway} was lost.");
        await watched;
    }

    public async ValueTask DisposeAsync()
    {
        if (_closing.IsCancellationRequested)
            return;
        await _closing.CancelAsync();
        using CancellationTokenSource deadline = new(StopTime);
        if (_connected is { } connecting)
            await connecting.WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (IHostedService part in _connected is { IsCompletedSuccessfully: true } ? Enumerable.Reverse(_parts) : [])
            await part.StopAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _services.DisposeAsync();
        _closing.Dispose();
    }

    private static Exception Root(Exception failure) => failure switch
    {
        AggregateException { InnerExceptions: [Exception first, ..] } => Root(first),
        { InnerException: { } inner } => Root(inner),
        _ => failure,
    };

    private async Task StartAsync()
    {
        foreach (IHostedService part in _parts)
            await part.StartAsync(_closing.Token);
    }

    /// <summary>Retries until the connection is disposed, unless the error is permanent.</summary>
    private sealed class RetryFilter(RegionConnection owner) : IClientConnectionRetryFilter
    {
        public async Task<bool> ShouldRetryConnectionAttempt(Exception exception, CancellationToken cancellationToken)
        {
            if (await owner._query.ExplainAsync(exception, cancellationToken) is { } reason)
                throw reason;
            if (!ClusterQuery.LacksCause(exception))
                owner._failureReason = owner._query.CertificateProblem ?? Root(exception).Message.TrimEnd('.');
            await Task.Delay(RetryDelay, cancellationToken);
            return true;
        }
    }
}
