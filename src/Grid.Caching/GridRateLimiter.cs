using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading.RateLimiting;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Pipelines;
using Grid.Client.Routing;

namespace Grid.Caching;

/// <summary>A <see cref="RateLimiter"/> whose permits are shared by all processes that use the same key.</summary>
/// <remarks>
/// Thread-safe. Use <see cref="RateLimiter.AcquireAsync"/>: permits can be taken only at the shard, so the synchronous
/// <see cref="RateLimiter.AttemptAcquire"/> always returns a failed lease and has no effect. ASP.NET Core's middleware then calls the
/// asynchronous method by itself. A lease that the shard denied has <see cref="MetadataName.RetryAfter"/>. Disposing of the limiter
/// completes its waiting acquisitions with a failed lease.
/// </remarks>
public sealed class GridRateLimiter : RateLimiter
{
    /// <summary>Stands for a null key. It is not valid UTF-16, so no real key equals it.</summary>
    private const string NullKey = "\uDFFFnull";

    private static readonly ConditionalWeakTable<OperationDispatcher, LimiterOutages> OutagesByClient = [];
    private static readonly Lease Acquired = new(isAcquired: true, null);
    private static readonly Lease NotAttempted = new(isAcquired: false, null);

    private readonly ClusterChannel _channel;
    private readonly GridKey _key;
    private readonly GridRateLimiterOptions _options;

    [SuppressMessage("Usage", "CA2213", Justification = "It has no timer, and acquisitions that race with Dispose still use its token.")]
    private readonly CancellationTokenSource _disposal = new();
    private long _lastUsed = Stopwatch.GetTimestamp();
    private long _available;
    private long _succeeded;
    private long _failed;
    private int _inFlight;

    /// <summary>Creates a limiter. It sends no request until it is used.</summary>
    /// <param name="keyspace">The keyspace for the limiter's state. Its options set the timeout and the durability.</param>
    /// <param name="key">The key of the state, which expires when all permits are available again.</param>
    /// <param name="options">The algorithm and the limits.</param>
    public GridRateLimiter(IKeyspace keyspace, GridKey key, GridRateLimiterOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        (_channel, _key, _options, _available) = (ClusterChannel.Of(keyspace), key, options, options.PermitLimit);
    }

    /// <summary>Creates a limiter for a key that can be any text, including an empty, null or very long one.</summary>
    /// <inheritdoc cref="GridRateLimiter(IKeyspace, GridKey, GridRateLimiterOptions)"/>
    public GridRateLimiter(IKeyspace keyspace, string? key, GridRateLimiterOptions options)
        : this(keyspace, new GridKey(StoredNames.KeyOf(key ?? NullKey)), options)
    {
    }

    /// <summary>Gets the time since the last acquisition, or null during one. The state is in the grid, so an idle instance can be dropped.</summary>
    public override TimeSpan? IdleDuration => Volatile.Read(ref _inFlight) > 0 ? null : Stopwatch.GetElapsedTime(Volatile.Read(ref _lastUsed));

    /// <summary>Returns a partition for a <see cref="PartitionedRateLimiter"/> or an ASP.NET Core rate limiting policy.</summary>
    /// <param name="keyspace">The keyspace for the limiter's state. Its options set the timeout and the durability.</param>
    /// <param name="key">
    /// The partition's key, which is also the key of its state. It can be empty, null or of any length. Different policies need
    /// different keys or keyspaces.
    /// </param>
    /// <param name="options">The algorithm and the limits.</param>
    public static RateLimitPartition<string> GetPartition(IKeyspace keyspace, [AllowNull] string key, GridRateLimiterOptions options) =>
        RateLimitPartition.Get(key ?? NullKey, key => new GridRateLimiter(keyspace, key, options));

    /// <summary>Returns the counts of this instance, and the available permits as of its last acquisition.</summary>
    public override RateLimiterStatistics GetStatistics() => new()
    {
        CurrentAvailablePermits = Volatile.Read(ref _available),
        CurrentQueuedCount = Volatile.Read(ref _inFlight),
        TotalSuccessfulLeases = Volatile.Read(ref _succeeded),
        TotalFailedLeases = Volatile.Read(ref _failed),
    };

    /// <inheritdoc/>
    protected override RateLimitLease AttemptAcquireCore(int permitCount)
    {
        BeginUse(permitCount);
        return NotAttempted;
    }

    /// <inheritdoc/>
    protected override async ValueTask<RateLimitLease> AcquireAsyncCore(int permitCount, CancellationToken cancellationToken)
    {
        BeginUse(permitCount);
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposal.Token);
        Interlocked.Increment(ref _inFlight);
        try
        {
            Lease lease = await RequestAsync(permitCount, ending.Token).ConfigureAwait(false);
            Interlocked.Increment(ref lease.IsAcquired ? ref _succeeded : ref _failed);
            return lease;
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            Interlocked.Increment(ref _failed);
            return NotAttempted;
        }
        finally
        {
            Volatile.Write(ref _lastUsed, Stopwatch.GetTimestamp());
            Interlocked.Decrement(ref _inFlight);
        }
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        _disposal.Cancel();
        base.Dispose(disposing);
    }

    /// <inheritdoc/>
    protected override ValueTask DisposeAsyncCore()
    {
        _disposal.Cancel();
        return base.DisposeAsyncCore();
    }

    private void BeginUse(int permitCount)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(permitCount, _options.PermitLimit);
        ObjectDisposedException.ThrowIf(_disposal.IsCancellationRequested, this);
        Volatile.Write(ref _lastUsed, Stopwatch.GetTimestamp());
    }

    private async ValueTask<Lease> RequestAsync(int permitCount, CancellationToken token)
    {
        for (TimeSpan waitLeft = _options.MaxWait; ;)
        {
            if (await DecideAsync(permitCount, token).ConfigureAwait(false) is not { } decision)
                return Acquired;
            Volatile.Write(ref _available, decision.Available);
            if (decision.IsGranted)
                return Acquired;
            if (decision.RetryAfter > waitLeft)
                return new Lease(isAcquired: false, decision.RetryAfter);
            waitLeft -= decision.RetryAfter;
            await Task.Delay(decision.RetryAfter, token).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the shard's decision, or null if there is none and the options allow that.</summary>
    private async ValueTask<RateLimitDecision?> DecideAsync(int permitCount, CancellationToken token)
    {
        if (!_options.AllowWhenUnavailable)
            return await SendAsync(token).ConfigureAwait(false);
        OperationDispatcher client = _channel.Calls.Dispatcher;

        // A client that has never connected knows no shards.
        int shard = client.ShardCount is > 0 and var shards ? client.Routing.ShardOf(_channel.Keyspace, _key.Span, shards) : -1;
        try
        {
            LimiterOutages outages = OutagesByClient.GetValue(client, static client => new LimiterOutages(client.Clock.Time));
            return await outages.SendAsync(shard, SendAsync, token).ConfigureAwait(false);
        }
        catch (GridOverloadedException)
        {
            // This is not an outage: a keyspace that is too full for one key must still limit the others.
            return null;
        }

        ValueTask<RateLimitDecision> SendAsync(CancellationToken token) => _options.Command.SendAsync(_channel, _key, permitCount, token);
    }

    private sealed class Lease(bool isAcquired, TimeSpan? retryAfter) : RateLimitLease
    {
        public override bool IsAcquired => isAcquired;

        public override IEnumerable<string> MetadataNames => retryAfter is null ? [] : [MetadataName.RetryAfter.Name];

        public override bool TryGetMetadata(string metadataName, out object? metadata)
        {
            metadata = metadataName == MetadataName.RetryAfter.Name ? retryAfter : null;
            return metadata is not null;
        }
    }
}
