using System.Threading.Channels;
using Grid.Client.Serialization;

namespace Grid.Client.Topics;

/// <summary>Buffers the messages of one subscription, and replaces those that do not fit with a gap.</summary>
internal sealed class TopicSubscription<T>(ITopicBus bus, TopicFilter filter, Form<T> form, int maxBytes)
    : ITopicSubscription<T>, ITopicSubscriber
{
    private readonly Lock _lock = new();

    /// <summary>Bounded by <see cref="_bytes"/>. A null payload is a gap.</summary>
    private readonly Channel<(byte[] Channel, byte[]? Payload)> _buffer = Channel.CreateUnbounded<(byte[], byte[]?)>();
    private long _bytes;
    private bool _endsWithGap;

    public void OnMessage(TopicFilter filter, byte[] channel, byte[] payload)
    {
        long size = TopicLimits.SizeOf(channel, payload);
        lock (_lock)
        {
            if (_bytes > 0 && _bytes + size > maxBytes)
            {
                OnGap();
                return;
            }

            _bytes += size;
            _endsWithGap = false;
            _buffer.Writer.TryWrite((channel, payload));
        }
    }

    public void OnGap()
    {
        lock (_lock)
        {
            if (!_endsWithGap)
                _endsWithGap = _buffer.Writer.TryWrite((filter.Name, null));
        }
    }

    public void OnClosed(Exception reason) => _buffer.Writer.TryComplete(reason);

    public async IAsyncEnumerator<TopicMessage<T>> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        while (await _buffer.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            if (Take() is { } message)
                yield return message;
        }
    }

    public ValueTask DisposeAsync() => _buffer.Writer.TryComplete() ? new(bus.UnsubscribeAsync(filter, this)) : default;

    private TopicMessage<T>? Take()
    {
        lock (_lock)
        {
            if (!_buffer.Reader.TryRead(out (byte[] Channel, byte[]? Payload) next))
                return null;
            if (next.Payload is not null)
                _bytes -= TopicLimits.SizeOf(next.Channel, next.Payload);

            // A loss after the subscriber has read the last gap needs a new notice.
            _endsWithGap &= _buffer.Reader.Count > 0;
            return new TopicMessage<T>(next.Channel, next.Payload, form);
        }
    }
}
