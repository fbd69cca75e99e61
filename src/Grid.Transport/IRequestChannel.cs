using Grid.Formats.Buffers;
using Grid.Transport.Frames;

namespace Grid.Transport;

/// <summary>Carries batches to one silo, over a connection (a socket or an in-memory pipe) or in Orleans calls.</summary>
/// <remarks>
/// Implementations are thread-safe. They may reorder batches and lose replies: order and exactly-once execution rely on the numbers
/// inside each batch, not on the channel.
/// </remarks>
public interface IRequestChannel
{
    /// <summary>Returns whether a shard's batch can be sent on the caller's thread without blocking it or capturing its context.</summary>
    bool CanSendInline(int shard);

    /// <summary>Sends a batch. If the method returns true, <paramref name="receiver"/> is called exactly once.</summary>
    /// <param name="shard">The shard of the batch.</param>
    /// <param name="request">The batch. The caller keeps its reference until the reply arrives.</param>
    /// <param name="receiver">Receives the reply or the failure.</param>
    /// <param name="inline">Whether to send on the calling thread, because no other batch is about to follow.</param>
    /// <returns>False if the channel is closed or full and nothing was sent.</returns>
    bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline);
}

/// <summary>Carries direct reads and queries to one silo, which executes and answers them in order. Thread-safe.</summary>
public interface IReadChannel
{
    /// <summary>Gets whether the channel has ended. Its requests in flight then end within a second.</summary>
    bool IsClosed { get; }

    /// <summary>Sends a request, as <see cref="IRequestChannel.TrySend"/> does. The caller may release the buffer right away.</summary>
    bool TrySend(FrameKind kind, PooledBuffer request, IReplyReceiver receiver, bool inline);
}

/// <summary>Receives the outcome of one request, on the thread that read it. Implementations must not block.</summary>
public interface IReplyReceiver
{
    /// <summary>Handles the reply.</summary>
    /// <param name="reply">The reply, valid only during the call.</param>
    /// <param name="continuations">Collects the application code to resume. The channel starts it after its last reply.</param>
    void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations);

    /// <summary>Handles a request that ended without a reply.</summary>
    /// <param name="fault">The cause.</param>
    /// <param name="wasSent">False if the request cannot have left this process; otherwise its outcome is unknown.</param>
    void OnFault(Exception fault, bool wasSent);
}

/// <summary>An <see cref="IReplyReceiver"/> that follows its batch through a <see cref="CarrierBacklog"/>.</summary>
/// <remarks>The methods are called under the carrier's lock, so they must take no locks.</remarks>
public interface IQueueObserver
{
    void OnQueued();

    /// <summary>Called before the batch is sent or failed.</summary>
    /// <returns>The request to send, which has no payload if no caller waits for it anymore. The receiver keeps its reference.</returns>
    PooledBuffer OnDequeued();
}

/// <summary>Application code that is ready to resume, and that may block. Call one of the methods, once.</summary>
public interface IContinuations
{
    /// <summary>Runs the code on the calling thread.</summary>
    void Start();

    /// <summary>Runs the code on another thread.</summary>
    void StartElsewhere();
}

/// <summary>A request ended without a reply, so its outcome is unknown.</summary>
public sealed class RequestLostException(string message) : Exception(message);
