using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Security;

/// <summary>
/// Limits the number of unauthenticated connections, each of which has a few seconds to authenticate. When the limit is exceeded, the
/// oldest connection from the address with the most connections is closed. One address therefore cannot lock out others, and normal logins
/// are rarely affected.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class PendingConnections(IClientSettings settings, AuditLog audit)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ConnectionContext, (object Address, LinkedListNode<ConnectionContext> Place)> _all = [];
    private readonly Dictionary<object, LinkedList<ConnectionContext>> _byAddress = [];
    private long _refused;

    /// <summary>The number of unauthenticated connections.</summary>
    public int Count
    {
        get
        {
            lock (_lock)
                return _all.Count;
        }
    }

    /// <summary>The number of connections closed because of the limit.</summary>
    public long Refused => Volatile.Read(ref _refused);

    /// <summary>Adds the middleware to a port. It must run before all other middleware.</summary>
    public static void Watch(IConnectionBuilder connections)
    {
        IServiceProvider services = connections.ApplicationServices;
        connections.Use(next => context => services.GetRequiredService<PendingConnections>().RunAsync(next, context));
    }

    /// <summary>Stops counting a connection that has authenticated or closed.</summary>
    public void Remove(ConnectionContext connection)
    {
        lock (_lock)
            TakeAway(connection);
    }

    /// <summary>Starts counting a new connection.</summary>
    public void Add(ConnectionContext connection)
    {
        int most = settings.PendingConnectionsMax;
        ConnectionContext? over = null;
        lock (_lock)
        {
            object address = AddressOf(connection);
            if (!_byAddress.TryGetValue(address, out LinkedList<ConnectionContext>? line))
                _byAddress.Add(address, line = []);
            _all.Add(connection, (address, line.AddLast(connection)));
            if (most > 0 && _all.Count > most)
                TakeAway(over = _byAddress.Values.MaxBy(static line => line.Count)!.First!.Value);
        }

        if (over is null)
            return;
        Interlocked.Increment(ref _refused);
        string why = $"the limit of {most} unauthenticated connections was exceeded, and this address has the most (Grid:{nameof(settings.PendingConnectionsMax)})";
        audit.Refused("", over.RemoteEndPoint, why);
        over.Abort(new ConnectionAbortedException($"The connection was closed: {why}."));
    }

    /// <summary>Returns the remote IP address, or the endpoint itself for transports without sockets.</summary>
    private static object AddressOf(ConnectionContext connection) => connection.RemoteEndPoint switch
    {
        IPEndPoint point => point.Address,
        { } other => other,
        null => "",
    };

    /// <summary>Runs a connection and counts it until <see cref="Remove"/> is called or it closes.</summary>
    public async Task RunAsync(ConnectionDelegate next, ConnectionContext context)
    {
        Add(context);
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            Remove(context);
        }
    }

    private void TakeAway(ConnectionContext connection)
    {
        if (!_all.Remove(connection, out (object Address, LinkedListNode<ConnectionContext> Place) known))
            return;
        LinkedList<ConnectionContext> line = _byAddress[known.Address];
        line.Remove(known.Place);
        if (line.Count == 0)
            _byAddress.Remove(known.Address);
    }
}
