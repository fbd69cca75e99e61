using Grid.Client.Locks;

namespace Grid.Client;

/// <summary>A mutual-exclusion lock shared by all processes that use the grid. Create one with <see cref="GridLockExtensions.GetLock"/>.</summary>
/// <remarks>
/// <para>
/// This type is thread-safe. The lock is not reentrant. Waiters in one process acquire it in arrival order, and waiting processes take
/// turns. A caller that does not wait, or whose timeout has just elapsed, acquires a free lock regardless of other waiters.
/// </para>
/// <para>
/// The holder renews its lease in the background. If the renewals stop for longer than the lease, another caller takes the lock over by
/// compare-and-set. Mutual exclusion does not depend on synchronized clocks, and a lock stays held during a failover.
/// </para>
/// <para>
/// A holder that pauses for longer than its lease can resume before it notices that it has lost the lock. Use
/// <see cref="HeldLock.Token"/> to reject its late writes.
/// </para>
/// </remarks>
public sealed class GridLock
{
    private readonly LockTable _table;
    private readonly TimeSpan _lease;

    internal GridLock(LockTable table, string name, TimeSpan lease)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (lease < LockEntry.MinLease || lease > LockEntry.MaxLease)
            throw new ArgumentOutOfRangeException(nameof(lease), lease, "The lease of a lock must be between 1 second and 1 hour.");
        (_table, Name, _lease) = (table, name, lease);
    }

    /// <summary>Gets the name of the lock.</summary>
    public string Name { get; }

    /// <summary>Waits until the lock is available and acquires it.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A handle that holds the lock until it is disposed.</returns>
    /// <exception cref="GridException">
    /// A request to the grid failed. After a <see cref="GridIndeterminateException"/>, the lock can be unavailable for one lease.
    /// </exception>
    public async ValueTask<HeldLock> AcquireAsync(CancellationToken cancellationToken = default) =>
        (await TryAcquireAsync(Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false))!;

    /// <summary>Acquires the lock if it becomes available within a timeout.</summary>
    /// <remarks>
    /// The timeout can be shorter than the lease. A call that finds the holder's renewal overdue records this in the grid, and a call
    /// from any process at least 1.25 leases later takes the lock over.
    /// </remarks>
    /// <param name="timeout">The time to wait: zero for a single attempt, or <see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A handle that holds the lock until it is disposed, or null if another caller holds the lock.</returns>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="timeout"/> is negative and not infinite.</exception>
    /// <exception cref="GridException">A request to the grid failed; see <see cref="AcquireAsync"/>.</exception>
    public async ValueTask<HeldLock?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        if (timeout < TimeSpan.Zero && timeout != Timeout.InfiniteTimeSpan)
            throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "The timeout must be zero, positive or Timeout.InfiniteTimeSpan.");
        cancellationToken.ThrowIfCancellationRequested();
        try
        {
            LockLease? lease = await new LockAcquisition(_table, Name, _lease, timeout).RunAsync(cancellationToken).ConfigureAwait(false);
            return lease is null ? null : new HeldLock(lease);
        }
        catch (GridAccessDeniedException denial) when (denial.IsMissingGrant)
        {
            // The denial names the keyspace of all locks, and a grant on it would include those of other applications.
            throw GridAccessDeniedException.ForGrant("use this lock", $"'{LockNames.GrantFor(Name)}'", denial.Keyspace, denial.Shard);
        }
    }
}
