using System.Diagnostics;
using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Producers;

/// <summary>Decides whether one partition accepts the events of a stream. It refuses only on a new reading. Thread-safe.</summary>
internal sealed class BackPressure(ProviderContext context, PartitionStore partition)
{
    /// <summary>The time that the reader has to catch up with a burst of one stream before the others are refused too.</summary>
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan CatchUpPollInterval = TimeSpan.FromMilliseconds(20);

    private readonly Lock _lock = new();
    private FullStreams _full = FullStreams.None;
    private long _unreadBytes;
    private long? _readAt;
    private long? _behindSince;

    /// <summary>Returns whether a reading of at most the given age shows that a stream has capacity.</summary>
    public bool IsKnownToAccept(StreamId stream, TimeSpan? maxAge = null)
    {
        lock (_lock)
        {
            bool isCurrent = _readAt is { } readAt && (maxAge is null || Stopwatch.GetElapsedTime(readAt) < maxAge);
            return isCurrent && _unreadBytes < context.Options.MaxBacklogBytes && !_full.Contains(stream);
        }
    }

    public async Task<PartitionLoad> ReadAsync()
    {
        await context.CheckPartitionsAsync().ConfigureAwait(false);
        while (true)
        {
            PartitionLoad load = await partition.ReadLoadAsync(Volatile.Read(ref _full)).ConfigureAwait(false);
            lock (_lock)
            {
                _full = load.Full;
                OnAppended(load.UnreadBytes, load.Full.Digest);
                _behindSince = load.UnreadBytes < context.Options.MaxBacklogBytes ? null : _behindSince ?? Stopwatch.GetTimestamp();
                if (_behindSince is not { } since || Stopwatch.GetElapsedTime(since) > CatchUpTimeout)
                    return load;
            }

            await Task.Delay(CatchUpPollInterval).ConfigureAwait(false);
        }
    }

    /// <summary>Takes the counters from the reply to an append.</summary>
    public void OnAppended(long unreadBytes, long fullDigest)
    {
        lock (_lock)
        {
            _unreadBytes = unreadBytes;
            _readAt = fullDigest == _full.Digest ? Stopwatch.GetTimestamp() : null;
        }
    }

    /// <summary>Counts an entry of a transaction, whose commit returns no counters.</summary>
    public void OnEnlisted(int bytes)
    {
        lock (_lock)
            _unreadBytes += bytes;
    }

    /// <summary>Returns the exception that refuses an event, or null to accept it.</summary>
    /// <param name="load">A new reading.</param>
    /// <param name="stream">The event's stream.</param>
    /// <param name="source">The <see cref="CycleDetector.Source"/> of the producer.</param>
    public async ValueTask<GridOverloadedException?> FindRefusalAsync(PartitionLoad load, StreamId stream, long? source)
    {
        long limit = context.Options.MaxBacklogBytes;
        if (load.UnreadBytes >= limit)
        {
            return new GridOverloadedException(
                $"The event was not published, because partition {partition.Index} of durable streams '{context.Name}' has " +
                $"{load.UnreadBytes} unread bytes, and {nameof(DurableStreamOptions.MaxBacklogBytes)} is {limit}. Retry later, and " +
                "check that a silo runs the provider.");
        }

        if (!load.Full.Contains(stream))
            return null;
        if (source is not null && await CycleDetector.WouldDeadlockAsync(context.Store, source.Value, stream).ConfigureAwait(false))
            return null;
        return new GridOverloadedException(
            $"The event was not published, because the backlog of stream {stream} has reached its quota " +
            $"({nameof(DurableStreamOptions.MaxBacklogBytes)} is {limit}). Retry when its slowest subscriber has caught up. " +
            $"'grid queue subscriptions {context.Name}' lists the subscribers.");
    }
}
