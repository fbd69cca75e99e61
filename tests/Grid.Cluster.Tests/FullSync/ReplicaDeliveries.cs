using System.Collections.Concurrent;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Silo;
using Grid.Silo.Grains;
using Grid.Streams.Items;

namespace Grid.Cluster.Tests.FullSync;

/// <summary>Records the items that Orleans delivers to the stream subscriptions of a silo's replica grains.</summary>
internal sealed class ReplicaDeliveries : IIncomingGrainCallFilter
{
    private readonly TaskCompletionSource _firstMutation = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ConcurrentQueue<Delivery> Items { get; } = new();

    public async Task Invoke(IIncomingGrainCallContext context)
    {
        IEnumerable<object?> arguments = Enumerable.Range(0, context.Request.GetArgumentCount()).Select(context.Request.GetArgument);
        if (context.TargetContext.GrainInstance is ReplicaGrain && arguments.OfType<PooledBatch>().SingleOrDefault() is { } batch)
        {
            StreamId stream = arguments.OfType<QualifiedStreamId>().Single().StreamId;
            foreach (PooledBuffer item in batch.Items)
                Record(stream, item);

            // A small snapshot could otherwise end before a write reaches its shard.
            if (stream.GetNamespace() == GridConstants.SnapshotStreams)
                await _firstMutation.Task.WaitAsync(Until.Limit);
        }

        await context.Invoke();
    }

    private void Record(StreamId stream, PooledBuffer item)
    {
        LinkItem header = LinkItem.Read(item.Span, out ReadOnlySpan<byte> body);
        Items.Enqueue(new Delivery(stream.GetNamespace()!, header, body.ToArray()));
        if (LinkItem.HasMutations(item.Span))
            _firstMutation.TrySetResult();
    }

    public sealed record Delivery(string Stream, LinkItem Header, byte[] Body);
}
