using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>A peek that only asks its primary whether the keyspace has <c>LeasedCache</c>. It takes no lease.</summary>
internal sealed class LeaseProbe : PendingOperation
{
    private readonly TaskCompletionSource _completion = new();
    private bool _isOffered;
    private Exception? _error;

    /// <summary>Returns whether the primary of a key offers leases. The key must be absent or hold a string.</summary>
    /// <exception cref="GridException">The primary did not respond, or the user may not read the keyspace.</exception>
    public static async Task<bool> IsOfferedAsync(
        OperationDispatcher dispatcher, string keyspace, byte[] key, CallSettings settings, CancellationToken token)
    {
        await dispatcher.OpenAsync(settings.TimeoutMs, token).ConfigureAwait(false);
        LeaseProbe probe = new();
        probe.Describe(keyspace, OperationKind.Peek, settings.ForPrimary);
        dispatcher.Start(probe, new Operation { Kind = OperationKind.Peek, Key = key });
        await probe._completion.Task.WaitAsync(token).ConfigureAwait(false);
        return probe._error is { } error ? throw error : probe._isOffered;
    }

    public override bool Accept(int index, int shard, in OperationResult result)
    {
        if (!TryClaim())
            return false;
        _error = ResultErrors.Of(this, shard, result);
        _isOffered = result.Number == CacheLease.Offer;
        return true;
    }

    public override bool Fail(int index, Exception error)
    {
        if (!TryClaim())
            return false;
        _error = error;
        return true;
    }

    public override void Signal() => _completion.SetResult();

    protected override void SetCancelled(OperationCanceledException error) =>
        throw new InvalidOperationException("The probe has no token.");
}
