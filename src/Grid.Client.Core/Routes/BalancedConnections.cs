using System.Collections.Concurrent;
using Grid.Formats;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Routes;

/// <summary>
/// The direct connections of a client that reaches the silos through a load balancer or a port mapping. It cannot choose the silo, so it
/// connects repeatedly and keeps one connection to each silo that it reaches.
/// </summary>
/// <remarks>Thread-safe, except that <see cref="EnsureConnected"/> must have one caller at a time.</remarks>
internal sealed class BalancedConnections(IConnector connector, TimeProvider time) : IDisposable
{
    /// <summary>A search ends after this many attempts for each silo, because the load balancer may never choose some of them.</summary>
    private const int AttemptsPerSilo = 2;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(1000, 300_000);

    private readonly ConcurrentDictionary<string, RequestConnection> _connections = new();
    private Task _search = Task.CompletedTask;
    private HashSet<string> _missing = [];
    private TimeSpan _notBefore;
    private int _searches;
    private volatile bool _isDisposed;

    /// <summary>Returns the open connection to a silo, or null.</summary>
    public RequestConnection? Find(string silo) => _connections.GetValueOrDefault(silo) is { IsOpen: true } open ? open : null;

    /// <summary>Starts a search for the silos that have no connection, with backoff while the same ones are missing.</summary>
    /// <param name="silos">The silos that need a connection. The connections to all others are closed.</param>
    public void EnsureConnected(IReadOnlyCollection<string> silos)
    {
        if (!_search.IsCompleted)
            return;
        foreach (string gone in _connections.Keys.Except(silos))
            Remove(gone);
        TimeSpan now = time.GetElapsedTime(0);
        HashSet<string> missing = [.. silos.Where(silo => Find(silo) is null)];
        if (!missing.SetEquals(_missing))
            _searches = 0;
        else if (now < _notBefore || missing.Count == 0)
            return;
        _missing = missing;
        _notBefore = now + Backoff.GetDelay(++_searches);
        _search = SearchAsync([.. missing], AttemptsPerSilo * silos.Count);
    }

    public void Dispose()
    {
        _isDisposed = true;
        foreach (string silo in _connections.Keys)
            Remove(silo);
    }

    private static void Close(RequestConnection? connection) =>
        connection?.Close(new RequestLostException("The route to the silo was closed."));

    private void Remove(string silo)
    {
        if (_connections.TryRemove(silo, out RequestConnection? connection))
            Close(connection);
    }

    private async Task SearchAsync(HashSet<string> missing, int attempts)
    {
        for (; attempts > 0 && missing.Count > 0 && !_isDisposed; attempts--)
        {
            RequestConnection? connection = await TryConnectAsync().ConfigureAwait(false);
            if (connection is not { Silo: { } silo } || !missing.Remove(silo))
            {
                Close(connection);
                continue;
            }

            // An earlier connection is closed, or its silo is stopping and closes it after the last reply.
            _connections[silo] = connection;
            if (_isDisposed)
                Remove(silo);
        }
    }

    private async Task<RequestConnection?> TryConnectAsync()
    {
        using CancellationTokenSource timeout = new(ConnectionSlot.DefaultConnectTimeout, time);
        try
        {
            return await connector.ConnectToAnyAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception fault) when (fault is not OutOfMemoryException)
        {
            // Requests use Orleans calls meanwhile. Those report network problems, and the silo logs the connections that it rejects.
            return null;
        }
    }
}
