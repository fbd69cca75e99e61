using Grid.Client.Locks;

namespace Grid.Client;

/// <summary>A handle to an acquired <see cref="GridLock"/>. The lock is renewed in the background until the handle is disposed.</summary>
/// <remarks>
/// This type is thread-safe. Keep a reference to the handle for as long as you need the lock. If it is garbage-collected without being
/// disposed, <see cref="Lost"/> is canceled, the renewals stop, and the lock becomes available when its lease ends.
/// </remarks>
public sealed class HeldLock : IAsyncDisposable
{
    private readonly LockLease _lease;

    internal HeldLock(LockLease lease) => _lease = lease;

    /// <summary>Stops renewing a lock that can no longer be released.</summary>
    ~HeldLock() => _lease.Abandon();

    /// <summary>
    /// Gets the fencing token, which is greater than that of every earlier holder of this lock. Pass it to the protected resource, and have
    /// the resource reject tokens smaller than the greatest it has seen. A former holder that resumes after a pause then does no harm.
    /// </summary>
    public ulong Token => _lease.Token;

    /// <summary>Gets a token that is canceled when the lock is lost, because its lease ended without a renewal or it was taken over.</summary>
    public CancellationToken Lost => _lease.Lost;

    /// <summary>Releases the lock if it is still held. If the grid is unreachable, the lock becomes available when its lease ends.</summary>
    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return _lease.DisposeAsync();
    }
}
