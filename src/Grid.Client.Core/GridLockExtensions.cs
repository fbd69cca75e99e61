using Grid.Client.Locks;

namespace Grid.Client;

/// <summary>Provides distributed locks on an <see cref="IGrid"/>.</summary>
public static class GridLockExtensions
{
    private static readonly TimeSpan DefaultLease = TimeSpan.FromSeconds(15);

    /// <summary>Returns the lock with the given name. The call sends no request, and all processes that use a name share one lock.</summary>
    /// <param name="grid">The grid.</param>
    /// <param name="name">The name of the lock, at most 64 KiB of UTF-8. The user needs the grant <c>lock/NAME=data</c>.</param>
    /// <param name="lease">
    /// The time for which the lock stays held without a renewal, from 1 second to 1 hour; null for 15 seconds. Renewal is automatic, so the
    /// lease determines how long waiters are blocked after a holder dies, and how long an outage a live holder survives.
    /// </param>
    /// <exception cref="ArgumentException">The name is empty, or the lease is out of range.</exception>
    public static GridLock GetLock(this IGrid grid, string name, TimeSpan? lease = null)
    {
        ArgumentNullException.ThrowIfNull(grid);
        return new GridLock(LockTable.Of(grid), name, lease ?? DefaultLease);
    }
}
