using System.Threading.Tasks.Sources;
using Grid.Formats.Buffers;
using Grid.Node.Primaries;

namespace Grid.Node.Requests;

/// <summary>A request that was sent in its own grain call. The grain's scheduler runs the continuation.</summary>
internal sealed class PendingRequest : ReplyToken, IValueTaskSource<PooledBuffer>
{
    private ManualResetValueTaskSourceCore<PooledBuffer> _source;

    /// <summary>Completes with the reply.</summary>
    public ValueTask<PooledBuffer> Task => new(this, _source.Version);

    PooledBuffer IValueTaskSource<PooledBuffer>.GetResult(short token) => _source.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<PooledBuffer>.GetStatus(short token) => _source.GetStatus(token);

    void IValueTaskSource<PooledBuffer>.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _source.OnCompleted(continuation, state, token, flags);

    protected override void Answer(PooledBuffer reply) => _source.SetResult(reply);
}
