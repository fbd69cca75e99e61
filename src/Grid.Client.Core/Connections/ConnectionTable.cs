using System.Net;
using Grid.Client.Control;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Client.Connections;

/// <summary>An event of a <see cref="ConnectionTable"/>.</summary>
internal enum ConnectionEvent
{
    /// <summary>A connection has opened, or an attempt to open one has failed.</summary>
    Dialed,

    /// <summary>A silo has reported that its routes may have changed.</summary>
    RoutesChanged,

    /// <summary>A connection has closed, or its silo is stopping.</summary>
    Lost,
}

/// <summary>A client's connections, by silo and lane. Thread-safe.</summary>
/// <param name="notify">Receives the events of the connections. Must not block.</param>
internal sealed class ConnectionTable(Action<ConnectionEvent> notify) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<(string Silo, int Lane), ControlChannel> _lanes = [];

    /// <summary>Also has the connections that a stopping silo keeps until its last reply.</summary>
    private readonly Dictionary<RequestConnection, IPEndPoint> _all = [];
    private bool _isDisposed;

    public bool IsConnected => Find(static _ => true).Length > 0;

    /// <summary>Takes ownership of a connection, and closes it if its lane already has one.</summary>
    public void Add(RequestConnection connection, int lane, IPEndPoint address)
    {
        bool isAdded;
        lock (_lock)
        {
            isAdded = !_isDisposed && FindOpen(connection.Silo!, lane) is null;
            if (isAdded)
            {
                _lanes[(connection.Silo!, lane)] = new ControlChannel(connection);
                _all.Add(connection, address);
            }
        }

        if (!isAdded)
        {
            Close(connection);
            return;
        }

        // The connection to a configured address was opened before the client knew that the silo has lanes.
        if (lane == 1)
            FindOpen(connection.Silo!, lane: 0)?.TryPost(FrameKind.Lane, id: 0, []);
        _ = WatchAsync(connection, lane);
    }

    public RequestConnection? FindOpen(string silo, int lane)
    {
        lock (_lock)
            return _lanes.GetValueOrDefault((silo, lane))?.Connection is { IsOpen: true } open ? open : null;
    }

    /// <summary>Returns one open connection to each silo.</summary>
    public ControlChannel[] OnePerSilo() => [.. Find(static _ => true).DistinctBy(static channel => channel.Connection.Silo)];

    /// <summary>Returns the route to a silo, or null. A lane without a connection shares that of another lane.</summary>
    public DirectRoute? CreateRoute(string silo, int lanes)
    {
        if (Find(connection => connection.Silo == silo) is not [{ Connection: var any }, ..])
            return null;
        RequestConnection[] connections = new RequestConnection[lanes];
        for (int lane = 0; lane < lanes; lane++)
            connections[lane] = FindOpen(silo, lane) ?? any;
        return new DirectRoute(connections);
    }

    /// <summary>Makes each connection find out whether its silo still responds. An idle one would never notice.</summary>
    public void PingAll() => Array.ForEach(Find(static _ => true), static channel => channel.Ping());

    /// <summary>Closes the connections to all other addresses.</summary>
    public void KeepOnly(IPEndPoint[] addresses)
    {
        RequestConnection[] others;
        lock (_lock)
            others = [.. _all.Keys.Where(connection => !addresses.Contains(_all[connection]))];
        Array.ForEach(others, Close);
    }

    public void Dispose()
    {
        lock (_lock)
            _isDisposed = true;
        KeepOnly([]);
    }

    private static void Close(RequestConnection connection) =>
        connection.Close(new RequestLostException("The route to the silo was closed."));

    private ControlChannel[] Find(Func<RequestConnection, bool> matches)
    {
        lock (_lock)
            return [.. _lanes.Values.Where(channel => channel.Connection.IsOpen && matches(channel.Connection))];
    }

    private async Task WatchAsync(RequestConnection connection, int lane)
    {
        while (true)
        {
            await connection.RoutesChanged.ConfigureAwait(false);
            if (!connection.IsOpen)
                break;
            connection.ResetRoutesChanged();
            notify(ConnectionEvent.RoutesChanged);
        }

        lock (_lock)
        {
            if (_lanes.GetValueOrDefault((connection.Silo!, lane))?.Connection == connection)
                _lanes.Remove((connection.Silo!, lane));
        }

        notify(ConnectionEvent.Lost);
        await connection.Ended.ConfigureAwait(false);
        lock (_lock)
            _all.Remove(connection);
    }
}
