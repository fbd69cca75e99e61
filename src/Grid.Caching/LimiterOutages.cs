using Grid.Client;
using Grid.Client.Commands;

namespace Grid.Caching;

/// <summary>Keeps the rate limiters of one client from waiting for shards that have stopped responding.</summary>
/// <remarks>
/// Thread-safe. While a shard is down, one request at a time is sent to it as a probe, and the others are not sent. Any response ends the
/// shard's outage. An outage seldom affects only one shard, so for a while after a failure, no request is awaited for long.
/// </remarks>
internal sealed class LimiterOutages(TimeProvider time)
{
    /// <summary>How long a request is awaited during an outage. It stays in flight afterward.</summary>
    public static readonly TimeSpan MaxProbeWait = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a failure shortens the waits for other shards.</summary>
    public static readonly TimeSpan SuspicionTime = TimeSpan.FromSeconds(30);

    private static readonly Task<RateLimitDecision?> Failed = Task.FromResult<RateLimitDecision?>(null);

    private readonly Lock _lock = new();

    /// <summary>The latest request to each shard that is down.</summary>
    private readonly Dictionary<int, Task<RateLimitDecision?>> _probes = [];
    private long _failedAt;

    /// <summary>Sends a request to a shard unless it is down.</summary>
    /// <returns>The shard's decision, or null if it is unavailable.</returns>
    public async ValueTask<RateLimitDecision?> SendAsync(
        int shard, Func<CancellationToken, ValueTask<RateLimitDecision>> send, CancellationToken token)
    {
        Task<RateLimitDecision?>? probe = null;
        lock (_lock)
        {
            if (_probes.TryGetValue(shard, out Task<RateLimitDecision?>? last))
            {
                if (!last.IsCompleted)
                    return null;
                if (last is { IsCompletedSuccessfully: true, Result: null })
                    probe = _probes[shard] = TrySendAsync(shard, send, CancellationToken.None).AsTask();
                else
                    _probes.Remove(shard);
            }

            if (probe is null && _probes.Count > 0 && time.GetElapsedTime(_failedAt) < SuspicionTime)
                probe = TrySendAsync(shard, send, CancellationToken.None).AsTask();
        }

        if (probe is null)
            return await TrySendAsync(shard, send, token).ConfigureAwait(false);
        try
        {
            return await probe.WaitAsync(MaxProbeWait, time, token).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            lock (_lock)
                _probes.TryAdd(shard, probe);
            return null;
        }
    }

    private async ValueTask<RateLimitDecision?> TrySendAsync(
        int shard, Func<CancellationToken, ValueTask<RateLimitDecision>> send, CancellationToken token)
    {
        try
        {
            return await send(token).ConfigureAwait(false);
        }
        catch (GridException error)
            when (error is GridUnavailableException or GridTimeoutException or GridIndeterminateException or GridNotEnoughReplicasException)
        {
            lock (_lock)
            {
                _failedAt = time.GetTimestamp();
                _probes.TryAdd(shard, Failed);
            }

            return null;
        }
    }
}
