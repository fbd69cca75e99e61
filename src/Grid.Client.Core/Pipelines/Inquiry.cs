using Grid.Client.Routes;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>A request that asks a shard whether it has received a batch. It owns its buffer.</summary>
internal sealed class Inquiry(ShardPipeline pipeline, ShardRouter router, PooledBuffer request) : IReplyReceiver, IThreadPoolWorkItem
{
    /// <summary>Identifies the batch and its latest attempt.</summary>
    public required (long Epoch, long Number, long SentAtMs) Subject { get; init; }

    public required long SentAtMs { get; init; }

    /// <summary>Whether the shard had already reported the batch as missing when this inquiry was created.</summary>
    public required bool FollowsMiss { get; init; }

    public void Execute() => router.Send(pipeline.Shard, request, this);

    public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations)
    {
        request.Release();
        End(ReadHeader(reply));
    }

    public void OnFault(Exception fault, bool wasSent)
    {
        // A carrier may still read a request that it has sent.
        if (!wasSent)
            request.Release();
        End(null);
    }

    private static ReplyHeader? ReadHeader(ReadOnlySpan<byte> reply)
    {
        try
        {
            return ReplyHeader.Read(reply);
        }
        catch (MalformedException)
        {
            return null;
        }
    }

    private void End(ReplyHeader? reply) => pipeline.OnInquiryEnded(this, reply);
}
