using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Client;
using Grid.Client.Security;
using Grid.Commands.Transactions;
using Grid.Resp.Sessions;
using Grid.Silo.Requests;
using Grid.Silo.Resp.Data;
using Grid.Silo.Security;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Resp;

/// <summary>Listens for Redis clients while the silo is active, if <see cref="GridOptions.RespPort"/> is set.</summary>
/// <remarks>It resolves its services only then, so a silo without the port loads none of them.</remarks>
internal sealed partial class RespPort(IServiceProvider services, GridSettings settings, ILogger<RespPort> logger)
    : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    /// <summary>How long a stopping silo waits for the replies to the commands in flight.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    private static readonly SocketSettings Sockets = SocketSettings.Default with { ClosesGracefully = true };

    private readonly ConcurrentDictionary<ConnectionContext, bool> _connections = new();
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private SocketListener? _listener;
    private int _count;
    private volatile bool _isStopping;

    private RespServer Server => field ??= services.GetRequiredService<RespServer>();

    private RespData Data => field ??= services.GetRequiredService<RespData>();

    private RespLogin Login => field ??= services.GetRequiredService<RespLogin>();

    public void Participate(ISiloLifecycle observer)
    {
        if (settings.Current.RespPort != 0)
            observer.Subscribe(nameof(RespPort), ServiceLifecycleStage.Active, _ => Start(), StopAsync);
    }

    /// <summary>Closes the port and all connections at once, also if the silo did not stop in order.</summary>
    public void Dispose()
    {
        _isStopping = true;
        _listener?.DisposeAsync().AsTask().GetAwaiter().GetResult();
        foreach (ConnectionContext connection in _connections.Keys)
            connection.Abort();
    }

    private static async Task RefuseAsync(ConnectionContext context, string error)
    {
        await context.Transport.Output.WriteAsync(Encoding.UTF8.GetBytes($"-{error}\r\n")).ConfigureAwait(false);
        await RefusedClients.SendAllAsync(context).ConfigureAwait(false);
    }

    /// <exception cref="GridException">The port cannot be opened.</exception>
    private Task Start()
    {
        IPEndPoint address = settings.Current.RespEndpoint!;
        byte[] refusal = "-ERR max number of clients reached: the silo is near its limit on open files (ulimit -n)\r\n"u8.ToArray();
        bool isEncrypted = services.GetRequiredService<ClusterSecurity>().IsOn;
        AcceptGuard guard = services.GetRequiredService<PortGuards>().ForClients(address, isEncrypted ? null : refusal);
        try
        {
            // The listener reuses addresses, so on Linux it would share the port with another silo.
            using (TcpListener probe = new(address))
                probe.Start();
            _listener = SocketListener.Bind(address, Sockets, guard, services.GetRequiredService<SocketLoops>());
        }
        catch (Exception fault) when (fault is AddressInUseException or SocketException)
        {
            throw new GridException($"The silo cannot listen for Redis clients on {address}: {fault.Message}. Change Grid:RespPort or Grid:RespAddress.", fault);
        }

        LogListening(address);
        using (ExecutionContext.SuppressFlow())
            _ = Task.Run(() => AcceptAsync(_listener));
        return Task.CompletedTask;
    }

    private async Task StopAsync(CancellationToken cancellation)
    {
        _isStopping = true;
        if (_listener is null)
            return;
        await _listener.UnbindAsync(CancellationToken.None).ConfigureAwait(false);
        foreach (RespSession session in Server.Clients.All)
        {
            session.End();
            session.EndInput(isPortStopping: true);
        }

        if (Volatile.Read(ref _count) > 0)
            await _drained.Task.WaitAsync(StopTimeout, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Dispose();
    }

    private async Task AcceptAsync(SocketListener listener)
    {
        (ClusterSecurity security, PendingConnections pending) = (services.GetRequiredService<ClusterSecurity>(), services.GetRequiredService<PendingConnections>());
        ConnectionDelegate decrypt = security.IsOn ? context => EncryptedListeners.ReceiveAsync(security, context, ServeAsync, forSilos: false) : ServeAsync;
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
            if (!_isStopping)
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
            Login.Remove(context);
            await context.Transport.Input.CompleteAsync().ConfigureAwait(false);
            await context.DisposeAsync().ConfigureAwait(false);
            if (Interlocked.Decrement(ref _count) == 0 && _isStopping)
                _drained.TrySetResult();
        }
    }

    private async Task ServeAsync(ConnectionContext context)
    {
        string user;
        try
        {
            int limit = settings.Current.MaxRespConnections;
            if (Volatile.Read(ref _count) > limit)
            {
                string reason = $"the limit of {limit} connections to the RESP port has been reached (Grid:{nameof(GridOptions.MaxRespConnections)})";
                Server.Audit.Refused("", context.RemoteEndPoint, reason);
                throw new CommandException($"ERR max number of clients reached: {reason}");
            }

            await Data.OpenAsync().ConfigureAwait(false);
            user = await Login.AdmitAsync(context).ConfigureAwait(false);
        }
        catch (Exception refusal) when (refusal is CommandException or GridException)
        {
            await RefuseAsync(context, Server.Describe(refusal)).ConfigureAwait(false);
            return;
        }

        (context as SocketConnection)?.ReadInline();
        using RespConnection connection = new(context, Server, Login, Data.Work);
        await connection.RunAsync(user).ConfigureAwait(false);
    }

    [LoggerMessage(EventId = 3202, Level = LogLevel.Information, Message = "Listening for Redis clients on {Address}")]
    private partial void LogListening(IPEndPoint address);

    [LoggerMessage(EventId = 3203, Level = LogLevel.Debug, Message = "The RESP connection from {Client} failed")]
    private partial void LogConnectionFailed(Exception fault, EndPoint? client);
}
