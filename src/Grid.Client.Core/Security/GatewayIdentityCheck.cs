using System.Diagnostics;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;

namespace Grid.Client.Security;

/// <summary>A service that restricts a client to one installation, unless the name is empty.</summary>
internal sealed record RequiredInstallation(string Name)
{
    /// <inheritdoc cref="ClusterPin.Failover"/>
    public IReadOnlyList<string> Failover { get; init; } = [];
}

/// <summary>Applies a <see cref="ClusterPin"/> to a client's connections, as connection middleware. Thread-safe.</summary>
internal sealed partial class GatewayIdentityCheck(IServiceProvider services, RequiredInstallation? required = null)
{
    private const long LogPeriodMs = 10_000;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(10);

    private readonly Lock _lock = new();
    private readonly ClusterPin _pin = new(ClusterIdentity.Encode(required?.Name ?? ""))
    {
        Failover = [.. required?.Failover.Select(ClusterIdentity.Encode) ?? []],
    };

    private readonly HashSet<ConnectionContext> _direct = [];
    private long _logsAtMs;

    /// <summary>Times are compared with the ages that silos report, so they need the real clock.</summary>
    private static long NowMs => (long)Stopwatch.GetElapsedTime(0).TotalMilliseconds;

    private ILogger Logger => services.GetRequiredService<ILogger<GatewayIdentityCheck>>();

    /// <summary>Adds the check to the pipeline of Orleans' connections. Call this after adding the login.</summary>
    public static void Connect(IConnectionBuilder connections)
    {
        GatewayIdentityCheck check = connections.ApplicationServices.GetRequiredService<GatewayIdentityCheck>();
        connections.Use(next => context => check.RunAsync(context, next));
    }

    /// <summary>Runs a direct connection, and closes it if the client changes clusters.</summary>
    public async Task RunDirectAsync(ConnectionContext context, ConnectionDelegate next)
    {
        lock (_lock)
            _direct.Add(context);
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _direct.Remove(context);
        }
    }

    /// <summary>Checks the handshake of a direct connection. Such a connection never chooses the cluster.</summary>
    /// <exception cref="IOException">The silo belongs to another cluster.</exception>
    public void VerifyDirect(EndPoint gateway, ClusterIdentity identity)
    {
        lock (_lock)
        {
            if (_pin.Excludes(identity))
                throw Refuse(AddressOf(gateway), identity);
        }
    }

    private static string AddressOf(EndPoint? gateway) =>
        $"{(gateway is IPEndPoint { Address.IsIPv4MappedToIPv6: true } at ? new IPEndPoint(at.Address.MapToIPv4(), at.Port) : gateway)}";

    private async Task RunAsync(ConnectionContext context, ConnectionDelegate next)
    {
        bool isAdmitted = false;
        try
        {
            await IdentityExchange.RunAsync(context, next, own: null, CheckAsync).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                if (isAdmitted)
                    _pin.OnClosed(NowMs);
            }
        }

        async Task CheckAsync(ClusterIdentity identity)
        {
            // Orleans refuses another cluster ID itself, so such a gateway must not affect the choice.
            string clusterId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId;
            if (ClusterIdentity.Differ(ClusterIdentity.Encode(clusterId), identity.ClusterId))
                return;
            await AdmitAsync(AddressOf(context.RemoteEndPoint), identity).ConfigureAwait(false);
            isAdmitted = true;
        }
    }

    /// <summary>A starting Orleans client connects to all gateways at once, so their handshakes wait here for each other.</summary>
    private async Task AdmitAsync(string gateway, ClusterIdentity identity)
    {
        if (TryAdmit(gateway, identity, listed: null))
            return;
        IList<Uri> gateways = await services.GetRequiredService<IGatewayListProvider>().GetGateways().ConfigureAwait(false);
        string[] listed = [.. gateways.Select(static uri => AddressOf(uri.ToIPEndPoint()))];
        while (!TryAdmit(gateway, identity, listed))
            await Task.Delay(PollPeriod).ConfigureAwait(false);
    }

    /// <exception cref="IOException">The gateway is refused.</exception>
    private bool TryAdmit(string gateway, ClusterIdentity identity, string[]? listed)
    {
        ConnectionContext[] obsolete;
        lock (_lock)
        {
            ClusterIdentity previous = _pin.Current;
            PinVerdict verdict = _pin.Judge(gateway, identity, listed, NowMs);
            if (verdict == PinVerdict.Refused)
                throw Refuse(gateway, identity);
            if (verdict != PinVerdict.Switched)
                return verdict == PinVerdict.Admitted;
            LogSwitched(Logger, identity, gateway, previous);
            obsolete = [.. _direct];
        }

        foreach (ConnectionContext connection in obsolete)
            connection.Abort(new ConnectionAbortedException("The client has changed clusters."));
        return true;
    }

    /// <summary>The caller holds the lock.</summary>
    private IOException Refuse(string gateway, ClusterIdentity identity)
    {
        string conflict = _pin.Current.IsKnown ? $"this client uses {_pin.Current}"
            : required is { Name.Length: > 0 } ? $"this client requires installation '{required.Name}'"
            : "other gateways belong to a different cluster";
        string reason = $"the silo at {gateway} belongs to {identity}, but {conflict}";
        if (NowMs >= _logsAtMs)
        {
            _logsAtMs = NowMs + LogPeriodMs;
            LogRefused(Logger, reason);
        }

        return new IOException(reason);
    }

    [LoggerMessage(EventId = 1270, Level = LogLevel.Warning,
        Message = "Refused a gateway: {Reason}. If this continues, correct the client's gateway addresses. For a standby " +
            "cluster, add failover=INSTALLATION to the connection string")]
    private static partial void LogRefused(ILogger logger, string reason);

    [LoggerMessage(EventId = 1271, Level = LogLevel.Warning,
        Message = "The client now uses {Cluster} at {Gateway}, which has replaced {Previous}")]
    private static partial void LogSwitched(ILogger logger, ClusterIdentity cluster, string gateway, ClusterIdentity previous);
}
