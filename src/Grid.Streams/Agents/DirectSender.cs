using Grid.Formats.Buffers;
using Grid.Streams.Items;
using Grid.Streams.Queues;

namespace Grid.Streams.Agents;

/// <summary>
/// Sends one stream's items over a <see cref="DirectRoute"/> to the pulling agent on the consumer's silo. The producer's thread sends each
/// item at once. If the route fails, an agent on this silo takes over the stream and repeats the unacknowledged items.
/// </summary>
/// <remarks>Thread-safe. Its lock orders the sends, and is taken before the stream's lock.</remarks>
/// <param name="route">The route.</param>
/// <param name="assignAgent">Assigns an agent to the stream.</param>
internal sealed class DirectSender(DirectRoute route, Func<StreamQueue, AgentQueue> assignAgent) : IAgentSignal
{
    private readonly Lock _lock = new();
    private volatile StreamCursor? _cursor;
    private volatile AgentQueue? _fallback;
    private Task _acknowledging = Task.CompletedTask;

    /// <summary>The agent that has taken over the stream, or null while the route works.</summary>
    public AgentQueue? Fallback => _fallback;

    /// <inheritdoc/>
    public void Ring(StreamQueue stream) => _fallback?.Ring(stream);

    /// <inheritdoc/>
    public void Nudge()
    {
        _cursor?.Dispose();
        _cursor = null;
        _fallback?.Nudge();
    }

    /// <summary>Sends the items that have not been sent yet. Call this after adding items, outside the stream's lock.</summary>
    public void Send(StreamQueue stream)
    {
        lock (_lock)
        {
            if (_fallback is not null)
                return;
            StreamCursor cursor = _cursor ??= stream.Open();
            stream.OnWakeSignal();
            while (stream.TryTakeAhead(cursor, out StreamBatch? batch, out long end))
            {
                List<Task<bool>> sent = [];
                foreach (PooledBuffer item in batch is PooledBatch pooled ? pooled.Items : [])
                    sent.Add(route(item));
                _acknowledging = AcknowledgeAsync(_acknowledging, stream, cursor, new Delivery(batch, sent, end));
            }
        }
    }

    private async Task AcknowledgeAsync(Task previous, StreamQueue stream, StreamCursor cursor, Delivery delivery)
    {
        bool isDelivered = true;
        foreach (Task<bool> item in delivery.Items)
            isDelivered &= await item.ConfigureAwait(false);
        delivery.Batch?.End(isDelivered);
        await previous.ConfigureAwait(false);
        if (isDelivered)
            stream.Acknowledge(cursor, delivery.End);
        else
            FallBack(stream);
    }

    private void FallBack(StreamQueue stream)
    {
        lock (_lock)
        {
            if (_fallback is not null)
                return;

            // An agent fails a stream that has items but no cursor, unless it is signaled.
            StreamCursor cursor = _cursor ?? stream.Open();
            _fallback = assignAgent(stream);
            stream.HandToAgent(cursor);
        }
    }

    private readonly record struct Delivery(StreamBatch? Batch, List<Task<bool>> Items, long End);
}
