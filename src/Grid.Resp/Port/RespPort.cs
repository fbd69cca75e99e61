using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Client;
using Grid.Client.Security;
using Grid.Commands.Transactions;
using Grid.Node.Requests;
using Grid.Node.Settings;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;
using Grid.Security;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Resp.Port;

/// <summary>Listens for Redis clients.</summary>
[SuppressMessage("Usage", "CA2213", Justification = "The token sources have no timer or wait handle, and their tokens may still be in use.")]
internal sealed partial class RespPort(IRespSilo silo, RespServer server, RespData data, IServiceProvider services, ILogger logger)
    : IDisposable
{
    /// <summary>How long a stopping silo waits for the replies to the commands in flight.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long a stopping silo keeps serving, so that Sentinel and cluster clients can move to another first.</summary>
    private static readonly TimeSpan MoveTime = TimeSpan.FromSeconds(1);

    /// <summary>How long a stopping silo then waits for each connection's next reply, with which it can close it without a race.</summary>
    private static readonly TimeSpan LastReplyTime = TimeSpan.FromMilliseconds(500);

    private static readonly SocketSettings Sockets = SocketSettings.Default with { ClosesGracefully = true };

    private readonly ConcurrentDictionary<ConnectionContext, bool> _connections = new();
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationTokenSource _closed = new();
    private readonly RespLogin _login = ActivatorUtilities.CreateInstance<RespLogin>(services);
    private SocketListener[] _listeners = [];
    private Task _started = Task.CompletedTask;
    private int _count;

    /// <summary>Closes the port and all connections at once, also if the silo did not stop in order.</summary>
    public void Dispose()
    {
        _stopping.Cancel();
        _closed.Cancel();
        foreach (SocketListener listener in _listeners)
            listener.DisposeAsync().AsTask().GetAwaiter().GetResult();
        foreach (ConnectionContext connection in _connections.Keys)
            connection.Abort();
    }

    private static async Task RefuseAsync(ConnectionContext context, string error)
    {
        await context.Transport.Output.WriteAsync(Encoding.UTF8.GetBytes($"-{error}\r\n")).ConfigureAwait(false);
        await RefusedClients.SendAllAsync(context).ConfigureAwait(false);
    }

    /// <exception cref="GridException">A port cannot be opened.</exception>
    public void Start()
    {
        using AsyncFlowControl flow = ExecutionContext.SuppressFlow();
        TopologyWatch watch = new(server, silo.Cluster, server.Time);
        _started = Task.Run(watch.StartAsync);
        _ = Task.Run(async () =>
        {
            await _started.ConfigureAwait(false);
            await watch.RunAsync(_closed.Token).ConfigureAwait(false);
        });
        foreach ((string setting, IPEndPoint address) in silo.Endpoints)
        {
            PortRole role = address.Port == silo.ClusterPort ? PortRole.Cluster
                : address.Port == silo.SentinelPort ? PortRole.Sentinel
                : PortRole.Standalone;
            SocketListener listener = Listen(address, setting);
            _listeners = [.. _listeners, listener];
            string mode = role.ToMode();
            LogListening(address, mode);
            _ = Task.Run(() => AcceptAsync(listener, role));
        }
    }

    private SocketListener Listen(IPEndPoint address, string setting)
    {
        // For 0.0.0.0, a silo advertises its own address, which may be an IPv6 address. A listener on :: accepts both families.
        if (address.Address.Equals(IPAddress.Any) && silo.Address.AddressFamily == AddressFamily.InterNetworkV6)
            address = new IPEndPoint(IPAddress.IPv6Any, address.Port);
        byte[] refusal = "-ERR max number of clients reached: the silo is near its limit on open files (ulimit -n)\r\n"u8.ToArray();
        bool isEncrypted = services.GetRequiredService<ClusterSecurity>().IsOn;
        AcceptGuard guard = services.GetRequiredService<PortGuards>().ForClients(address, isEncrypted ? null : refusal);
        try
        {
            return SocketListener.Bind(address, Sockets, guard, services.GetRequiredService<SocketLoops>());
        }
        catch (Exception fault) when (fault is AddressInUseException or SocketException)
        {
            throw new GridException($"The silo cannot listen for Redis clients on {address}: {fault.Message}. Change {setting} or Grid:RespAddress.", fault);
        }
    }

    public async Task StopAsync(CancellationToken cancellation)
    {
        bool canClientsMove = Volatile.Read(ref _count) > 0 && server.Cluster.Topology.Nodes.Count > 1;
        if (canClientsMove && _listeners.Length > 1)
            await Task.Delay(MoveTime, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // A client whose connection is closed must not be able to open another one here.
        foreach (SocketListener listener in _listeners)
            await listener.UnbindAsync(CancellationToken.None).ConfigureAwait(false);
        await _stopping.CancelAsync().ConfigureAwait(false);
        if (_listeners.Length == 0)
            return;
        if (canClientsMove && Volatile.Read(ref _count) > 0)
            await _drained.Task.WaitAsync(LastReplyTime, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (RespSession session in server.Clients.All)
        {
            session.End();
            session.EndInput(isPortStopping: true);
        }

        if (Volatile.Read(ref _count) > 0)
            await _drained.Task.WaitAsync(StopTimeout, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Dispose();
    }

    private async Task AcceptAsync(SocketListener listener, PortRole role)
    {
        (ClusterSecurity security, PendingConnections pending) = (services.GetRequiredService<ClusterSecurity>(), services.GetRequiredService<PendingConnections>());
        ConnectionDelegate serve = context => ServeAsync(context, role);
        ConnectionDelegate decrypt = security.IsOn
            ? context => EncryptedListeners.ReceiveAsync(security, context, serve, forSilos: false, silo.RequiresClientCertificate)
            : serve;
        while (await listener.AcceptAsync().ConfigureAwait(false) is { } context)
            _ = RunAsync(context, open => pending.RunAsync(decrypt, open));
    }

    private async Task RunAsync(ConnectionContext context, ConnectionDelegate serve)
    {
        Interlocked.Increment(ref _count);
        _connections[context] = true;
        try
        {
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            if (!_stopping.IsCancellationRequested)
                await serve(context).ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            LogConnectionFailed(fault, context.RemoteEndPoint);
        }
        finally
        {
            context.Abort();
            _connections.TryRemove(context, out _);
            _login.Remove(context);
            await context.Transport.Input.CompleteAsync().ConfigureAwait(false);
            await context.DisposeAsync().ConfigureAwait(false);
            if (Interlocked.Decrement(ref _count) == 0 && _stopping.IsCancellationRequested)
                _drained.TrySetResult();
        }
    }

    private async Task ServeAsync(ConnectionContext context, PortRole role)
    {
        string user;
        try
        {
            int limit = server.Options.MaxRespConnections;
            if (Volatile.Read(ref _count) > limit)
            {
                string reason = $"the limit of {limit} connections to the RESP port has been reached (Grid:{nameof(IRespSettings.MaxRespConnections)})";
                server.Audit.Refused("", context.RemoteEndPoint, reason);
                throw new CommandException($"ERR max number of clients reached: {reason}");
            }

            await _started.ConfigureAwait(false);
            await data.OpenAsync().ConfigureAwait(false);
            user = await _login.AdmitAsync(context).ConfigureAwait(false);
        }
        catch (Exception refusal) when (refusal is CommandException or GridException)
        {
            server.Counters.Add(PortCounter.RejectedConnections);
            await RefuseAsync(context, server.Describe(refusal)).ConfigureAwait(false);
            return;
        }

        (context as SocketConnection)?.ReadInline();
        using RespConnection connection = new(context, server, _login, data.Work, _stopping.Token);
        await connection.RunAsync(user, role).ConfigureAwait(false);
    }

    [LoggerMessage(EventId = 3202, Level = LogLevel.Information, Message = "Listening for Redis clients on {Address} ({Mode})")]
    private partial void LogListening(IPEndPoint address, string mode);

    [LoggerMessage(EventId = 3203, Level = LogLevel.Debug, Message = "The RESP connection from {Client} failed")]
    private partial void LogConnectionFailed(Exception fault, EndPoint? client);
}
