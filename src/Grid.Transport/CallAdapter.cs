using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;

namespace Grid.Transport;

/// <summary>Passes the outcome of a task-based call, such as a grain call, to an <see cref="IReplyReceiver"/>.</summary>
public sealed class CallAdapter
{
    private readonly ConfiguredValueTaskAwaitable<PooledBuffer>.ConfiguredValueTaskAwaiter _call;
    private readonly IReplyReceiver _receiver;

    private CallAdapter(ValueTask<PooledBuffer> call, IReplyReceiver receiver) =>
        (_call, _receiver) = (call.ConfigureAwait(false).GetAwaiter(), receiver);

    /// <summary>Sends a batch, and calls <paramref name="receiver"/> exactly once.</summary>
    public static void Send(IShardTransport transport, int shard, PooledBuffer request, IReplyReceiver receiver)
    {
        ValueTask<PooledBuffer> call;
        try
        {
#pragma warning disable CA2012 // Consumed once, by the adapter.
            call = transport.ExecuteAsync(shard, request);
#pragma warning restore CA2012
        }
        catch (Exception fault)
        {
            receiver.OnFault(fault, wasSent: false);
            return;
        }

        Forward(call, receiver);
    }

    /// <summary>Calls <paramref name="receiver"/> when <paramref name="call"/> completes.</summary>
    private static void Forward(ValueTask<PooledBuffer> call, IReplyReceiver receiver)
    {
        CallAdapter adapter = new(call, receiver);

        // Application code must not run on the sender's stack, where it would delay other sends.
        if (adapter._call.IsCompleted)
            adapter.End()?.StartElsewhere();
        else
            adapter._call.UnsafeOnCompleted(() => adapter.End()?.Start());
    }

    private IContinuations? End()
    {
        PooledBuffer reply;
        try
        {
            reply = _call.GetResult();
        }
        catch (Exception fault)
        {
            _receiver.OnFault(fault, wasSent: true);
            return null;
        }

        IContinuations? continuations = null;
        _receiver.OnReply(reply.Span, ref continuations);
        reply.ReleaseReceived();
        return continuations;
    }
}
