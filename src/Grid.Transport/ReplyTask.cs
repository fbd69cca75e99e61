using Grid.Formats.Buffers;

namespace Grid.Transport;

/// <summary>Exposes a reply as a task. Continuations run on the thread that read the reply, so they must not block.</summary>
/// <remarks>The result is a copy of the reply; release it with <see cref="PooledBuffer.ReleaseReceived"/>.</remarks>
public sealed class ReplyTask : TaskCompletionSource<PooledBuffer>, IReplyReceiver
{
    public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations) => SetResult(Frames.Frame.Copy(reply));

    public void OnFault(Exception fault, bool wasSent) => SetException(fault);
}
