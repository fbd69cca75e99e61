using System.Diagnostics.CodeAnalysis;

namespace Grid.EntityFrameworkCore.Databases;

/// <summary>Limits the connections that all stores of a silo use for one database. Thread-safe.</summary>
/// <param name="maxConnections">The limit.</param>
/// <param name="hasOneWriter">Whether the database is SQLite, which makes further writers poll on their threads.</param>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore without a wait handle holds no resources.")]
internal sealed class ConnectionLimit(int maxConnections, bool hasOneWriter)
{
    private readonly SemaphoreSlim _connections = new(maxConnections);

    /// <summary>Slow writes leave a quarter of the connections to loads.</summary>
    private readonly SemaphoreSlim _writers = new(hasOneWriter ? 1 : maxConnections - (maxConnections / 4));

    public Task<T> ReadAsync<T>(Func<Task<T>> call, CancellationToken cancellation) => RunAsync(_connections, call, cancellation);

    public Task<T> WriteAsync<T>(Func<Task<T>> call, CancellationToken cancellation) =>
        RunAsync(_writers, () => ReadAsync(call, cancellation), cancellation);

    private static async Task<T> RunAsync<T>(SemaphoreSlim permits, Func<Task<T>> call, CancellationToken cancellation)
    {
        await permits.WaitAsync(cancellation);
        try
        {
            return await call();
        }
        finally
        {
            permits.Release();
        }
    }
}
