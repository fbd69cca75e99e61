using System.Collections.Concurrent;
using System.Diagnostics;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Benchmarks.DurableStreams;

/// <summary>A subscriber that does no work of its own.</summary>
public interface IStreamSinkGrain : IGrainWithIntegerKey;

/// <summary>Counts events, and measures the latency of those that start with a timestamp.</summary>
[ImplicitStreamSubscription(Namespace)]
public sealed class StreamSinkGrain : Grain, IStreamSinkGrain, IStreamSubscriptionObserver, IAsyncObserver<byte[]>
{
    internal const string Namespace = "sink";

    private static readonly ConcurrentQueue<IGrainContext> Activations = new();
    private static long _delivered;

    internal static long Delivered => Volatile.Read(ref _delivered);

    /// <summary>The grains with a negative key wait for this task, and count nothing.</summary>
    internal static Task Stuck { get; set; } = Task.CompletedTask;

    /// <summary>The latencies in milliseconds.</summary>
    internal static ConcurrentQueue<double> Latencies { get; } = new();

    /// <inheritdoc/>
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory)
    {
        Activations.Enqueue(GrainContext);
        StreamSubscriptionHandle<byte[]> handle = handleFactory.Create<byte[]>();
        return this.GetPrimaryKeyLong() < 0 ? handle.ResumeAsync(static (_, _) => Stuck) : handle.ResumeAsync(this);
    }

    /// <inheritdoc/>
    public Task OnNextAsync(byte[] item, StreamSequenceToken? token = null)
    {
        long published = BitConverter.ToInt64(item);
        if (published != 0)
            Latencies.Enqueue(Stopwatch.GetElapsedTime(published).TotalMilliseconds);
        Interlocked.Increment(ref _delivered);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task OnErrorAsync(Exception ex) => Console.Error.WriteLineAsync(ex.Message);

    internal static Task DeactivateAllAsync() => Task.WhenAll(Enumerable.Range(0, 256).Select(static async _ =>
    {
        while (Activations.TryDequeue(out IGrainContext? activation))
        {
            activation.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationRequested, "The measurement is over."));
            await activation.Deactivated;
        }
    }));
}
