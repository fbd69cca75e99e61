using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Routes;
using Grid.Client.Security;
using Microsoft.Extensions.DependencyInjection;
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

    private readonly RegionUrl _url;
    private readonly ServiceProvider _host;
    private readonly OwnClient _client;
    private Task _lost = Task.CompletedTask;

    public RegionConnection(RegionUrl url, ClusterSecurity security, TimeProvider time)
    {
        _url = url;
        _host = new ServiceCollection()
            .AddSingleton<ILoggerFactory>(NullLoggerFactory.Instance)
            .AddLogging()
            .AddSingleton(time)
            .AddSingleton(security)
            .AddSingleton<GatewayLossSignal>()
            .Configure<GridClientOptions>(options => options.ConnectionString = $"{url.Gateway};cluster={url.ClusterId}")
            .BuildServiceProvider();
        _client = new OwnClient(
            new ServiceCollection().Configure<ClientMessagingOptions>(static messaging => messaging.ResponseTimeout = CallTime), _host);
    }

    public IGrainFactory Grains => _client.Services.GetRequiredService<IGrainFactory>();

    /// <exception cref="IOException">No silo has accepted the connection in time.</exception>
    /// <exception cref="GridException">The silo has rejected the connection.</exception>
    public async Task OpenAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        try
        {
            await _client.ConnectAsync().WaitAsync(timeout, cancellation);
            _lost = _host.GetRequiredService<GatewayLossSignal>().NextLoss;
        }
        catch (TimeoutException)
        {
            string advice = _client.HasCertificateProblem ? SecurityAdvice : "";
            throw new IOException($"Cannot connect to cluster '{_url.ClusterId}' at {_url.Gateway}: {_client.FailureReason}.{advice}");
        }
        catch (GridException refusal) when (refusal is GridAccessDeniedException or GridUnavailableException { IsPermanent: true })
        {
            throw new GridException(refusal.Message + SecurityAdvice, refusal);
        }
    }

    /// <inheritdoc cref="RegionCluster.WaitAsync{T}"/>
    public async Task WatchAsync(Task call, string? silo)
    {
        Task watched = GatewayWatch.Find(_client.Services)!.WaitAsync(call, silo: silo, maxSilence: MaxSilence);
        watched.Ignore();
        if (await Task.WhenAny(watched, _lost) != watched)
            throw new IOException($"The connection to {_url.Gateway} was lost.");
        await watched;
    }

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await _host.DisposeAsync();
    }
}
