using System.Diagnostics.CodeAnalysis;
using Grid.Transport.Connections;

namespace Grid.Client.Queries;

/// <summary>Limits a query's slices in flight, so that all silos work on it and other operations wait little. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphores never create a wait handle.")]
internal sealed class SlicePermits
{
    /// <summary>A silo executes the requests of a connection one at a time. A second slice spares it a round trip in between.</summary>
    private const int MaxSlicesPerConnection = 2;

    private readonly Dictionary<RequestConnection, SemaphoreSlim> _connections = [];

    /// <summary>Slices for local shards and grain calls run on the thread pool, of which a query takes about half.</summary>
    private readonly SemaphoreSlim _others = new(Math.Max(3, Environment.ProcessorCount / 2));

    /// <summary>Returns the permits for the shards behind a connection, or for those without one.</summary>
    public SemaphoreSlim Of(RequestConnection? connection)
    {
        if (connection is null)
            return _others;
        lock (_connections)
        {
            if (!_connections.TryGetValue(connection, out SemaphoreSlim? permits))
                _connections.Add(connection, permits = new SemaphoreSlim(MaxSlicesPerConnection));
            return permits;
        }
    }
}
