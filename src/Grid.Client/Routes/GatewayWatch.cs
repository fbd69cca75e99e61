using Grid.Client.Contracts;
using Grid.Client.OrleansInternals;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Client.Routes;

/// <summary>Makes the grain calls of an external client leave a silo that has crashed or is frozen. Thread-safe.</summary>
/// <remarks>
/// Orleans sends all calls to a grain through one gateway for as long as the connection is open, and it lets a call that was lost with a
/// connection or silo run into the response timeout. While a call is overdue, this class therefore probes all gateways, closes the
/// connections of the silent ones, and fails the call if it may have been lost. Orleans does not reveal which connection a call uses, so
/// any lost connection counts.
/// </remarks>
internal sealed class GatewayWatch(GatewayConnections connections, Func<IGrainFactory> grains, TimeProvider time) : ICallWatch
{
    /// <summary>Orleans assigns unused keys to the gateways in turn. The range limits the activations that probes create.</summary>
    private const int ProbeKeys = 8192;
    private const int ProbesPerConnection = 4;

    /// <summary>A probe waits in steps, so that a pause of this process does not look like silence.</summary>
    private const int ProbeSteps = 4;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();
    private Task<ProbeResult>? _probe;

    /// <summary>
    /// The silence after which a connection is replaced even if no other gateway responds. It is Orleans' response timeout, because until
    /// then the probes may only be queued behind a large call.
    /// </summary>
    public required TimeSpan ReconnectAfter { get; init; }

    /// <summary>Receives the result of each probe, or null.</summary>
    public ConnectTimeout? ConnectTimeout { get; init; }

    /// <summary>Adds the watch and its connection middleware to an Orleans client.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton(static provider => new GatewayConnections(TimeOf(provider)));
        services.AddSingleton(static provider => new GatewayWatch(
            provider.GetRequiredService<GatewayConnections>(), provider.GetRequiredService<IGrainFactory>, TimeOf(provider))
        {
            ReconnectAfter = provider.GetRequiredService<IOptions<ClientMessagingOptions>>().Value.ResponseTimeout,
            ConnectTimeout = provider.GetRequiredService<ConnectTimeout>(),
        });
        ClientConnectionHooks.AddLast(services, static builder =>
        {
            if (Find(builder.ApplicationServices) is null)
                return;
            GatewayConnections connections = builder.ApplicationServices.GetRequiredService<GatewayConnections>();
            builder.Use(next => context => connections.RunAsync(context, next));
        });

        // A silo has the manifest itself, and its calls should not pay for a filter.
        if (!services.Any(static service => service.ServiceType == typeof(ILocalSiloDetails)))
            services.AddSingleton<IOutgoingGrainCallFilter>(CreateFilter);

        // Orleans creates its filters before it connects.
        static FirstManifestFilter CreateFilter(IServiceProvider provider)
        {
            if (IsOff(provider))
                return new FirstManifestFilter(provider, resetConnections: null, TimeOf(provider));
            provider.GetRequiredService<ConnectTimeout>().SetStarting(isStarting: true);
            return new FirstManifestFilter(provider, provider.GetRequiredService<GatewayConnections>().ResetAll, TimeOf(provider));
        }

        static TimeProvider TimeOf(IServiceProvider provider) => provider.GetService<TimeProvider>() ?? TimeProvider.System;
    }

    /// <summary>Returns the watch of an Orleans client, or null if it has none or the application has turned it off.</summary>
    public static GatewayWatch? Find(IServiceProvider services) => IsOff(services) ? null : services.GetService<GatewayWatch>();

    ValueTask<T> ICallWatch.CallAsync<T>(Func<ValueTask<T>> call, TimeSpan holdTime) => new(call().AsTask().WatchedBy(this, holdTime));

    /// <summary>Waits for a call that has just been started.</summary>
    /// <param name="call">The call.</param>
    /// <param name="holdTime">How long the grain normally holds the call, if it is a long poll.</param>
    /// <param name="silo">The silo of the grain, if it is bound to one.</param>
    /// <param name="maxSilence">How long to wait while no gateway responds, or null to leave that to the response timeout.</param>
    /// <exception cref="SiloUnavailableException">The call may have been lost. Its outcome is unknown.</exception>
    public async Task WaitAsync(Task call, TimeSpan holdTime = default, string? silo = null, TimeSpan? maxSilence = null)
    {
        int losses = connections.Losses;
        await call.WaitAsync(holdTime + Step, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        for (TimeSpan silence = Step; !call.IsCompleted;)
        {
            Task<ProbeResult> probe = ProbeAsync();
            if (await Task.WhenAny(call, probe).ConfigureAwait(false) == call)
                break;
            ProbeResult result = await probe.ConfigureAwait(false);
            silence = result.HasResponse ? TimeSpan.Zero : silence + (Step * ProbeSteps);
            string? problem = connections.Losses != losses ? "The connection to a silo was lost while the call was in flight."
                : silo is not null && result.Silos.Count > 0 && !result.Silos.Contains(silo) ? $"Silo {silo} has left the cluster."
                : silence >= maxSilence ? $"No silo has responded for {silence.TotalSeconds:0.#} s."
                : null;
            if (problem is null || call.IsCompleted)
                continue;
            call.Ignore();
            throw new SiloUnavailableException(problem);
        }

        await call.ConfigureAwait(false);
    }

    private static bool IsOff(IServiceProvider services) =>
        services.GetRequiredService<IOptions<GridTransportOptions>>().Value.KeepOrleansTransport;

    /// <summary>Joins the probe in progress, or starts one.</summary>
    private Task<ProbeResult> ProbeAsync()
    {
        lock (_lock)
            return _probe is { IsCompleted: false } ? _probe : _probe = RunProbeAsync();
    }

    private async Task<ProbeResult> RunProbeAsync()
    {
        (GatewayConnection Connection, int Reads)[] before = [.. connections.GetEstablished().Select(static open => (open, open.Reads))];
        Task<string[]>[] calls = SendProbes();
        for (int step = 1; step <= ProbeSteps; step++)
        {
            await Task.Delay(Step, time).ConfigureAwait(false);

            // Keys that Orleans has already assigned choose their gateways at random, so one round can miss a healthy gateway.
            if (step < ProbeSteps && FindSilent().Length > 0)
                _ = SendProbes();
        }

        GatewayConnection[] silent = FindSilent();
        bool hasResponse = connections.GetEstablished().Except(silent).Any();
        ConnectTimeout?.OnProbed(hasResponse);

        // If every probe was answered, a silent gateway only received none.
        if (!hasResponse)
            Array.ForEach(silent, ResetIfHalfOpen);
        else if (Array.Exists(calls, static call => !call.IsCompleted))
            Array.ForEach(silent, connections.Close);
        return new ProbeResult(hasResponse, [.. calls.Where(static call => call.IsCompleted).SelectMany(static call => call.Result)]);

        Task<string[]>[] SendProbes() =>
            [.. Enumerable.Range(0, ProbesPerConnection * Math.Max(before.Length, 1)).Select(_ => GetSilosAsync())];

        GatewayConnection[] FindSilent() =>
            [.. before.Where(static one => one.Connection.Reads == one.Reads).Select(static one => one.Connection)];
    }

    /// <summary>A load balancer or firewall can drop a connection without closing it, which TCP detects only after many minutes.</summary>
    private void ResetIfHalfOpen(GatewayConnection silent)
    {
        if (silent.AddSilence(Step * ProbeSteps) >= ReconnectAfter)
            connections.Reset(silent);
    }

    private async Task<string[]> GetSilosAsync()
    {
        try
        {
            return (await grains().GetGrain<IFrontGrain>(Random.Shared.Next(ProbeKeys)).DescribeAsync().ConfigureAwait(false)).Silos;
        }
        catch (Exception fault) when (fault is not OutOfMemoryException)
        {
            // The watched calls report their own errors.
            return [];
        }
    }

    /// <param name="HasResponse">Whether any gateway responded.</param>
    /// <param name="Silos">The silos that the responding gateways regard as active.</param>
    private sealed record ProbeResult(bool HasResponse, HashSet<string> Silos);
}

/// <summary>Applies a <see cref="GatewayWatch"/> to a call. A client inside a silo has no gateways and therefore no watch.</summary>
internal static class GatewayWatchExtensions
{
    /// <inheritdoc cref="GatewayWatch.WaitAsync"/>
    public static async Task<T> WatchedBy<T>(this Task<T> call, GatewayWatch? watch, TimeSpan holdTime = default)
    {
        if (watch is not null)
            await watch.WaitAsync(call, holdTime).ConfigureAwait(false);
        return await call.ConfigureAwait(false);
    }
}
