using Grid.Client.Operations;
using Grid.Client.Pipelines;

namespace Grid.Client.Transactions;

/// <summary>Lets the transactions of one client that conflict with each other take turns, in order of arrival. Thread-safe.</summary>
/// <remarks>Of several concurrent commits on one key, at most one can succeed. Queuing the others here saves their requests.</remarks>
internal sealed class RivalQueue
{
    private readonly Lock _lock = new();
    private readonly KeyClaims _claims = new(slots: 1);

    /// <summary>Queues for keys. The caller must pass the claim to <see cref="Leave"/>.</summary>
    /// <param name="keys">The keys that a transaction has read.</param>
    /// <param name="turn">Completes when it is the transaction's turn. Null if that is now.</param>
    public KeyClaims.Claim Enter(IEnumerable<CallKey> keys, out Task? turn)
    {
        ShardFootprint[] footprints = [.. keys.Select(static key => new ShardFootprint(0, key.Footprint))];
        lock (_lock)
        {
            KeyClaims.Claim claim = _claims.Add(footprints);
            TaskCompletionSource? granted = claim.IsGranted ? null : new(TaskCreationOptions.RunContinuationsAsynchronously);
            (claim.Waiter, turn) = (granted, granted?.Task);
            return claim;
        }
    }

    public void Leave(KeyClaims.Claim claim)
    {
        lock (_lock)
        {
            _claims.Remove(claim);
            while (_claims.Granted.TryDequeue(out KeyClaims.Claim? next))
                ((TaskCompletionSource)next.Waiter!).SetResult();
        }
    }
}
