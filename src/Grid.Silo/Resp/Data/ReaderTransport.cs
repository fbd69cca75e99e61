using Grid.Client.Pipelines;
using Grid.Formats.Buffers;
using Grid.Silo.Primaries;
using Grid.Silo.Requests;
using Grid.Transport;

namespace Grid.Silo.Resp.Data;

/// <summary>Executes the batches of local shards on the thread of a <see cref="ReaderWorkQueue"/>, and routes the others as usual.</summary>
internal sealed class ReaderTransport(SiloTransport silo, LocalShards shards, ReaderWorkQueue work) : IShardTransport
{
    public IShardTransport ForWaiting => silo.ForWaiting;

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request) => silo.ExecuteAsync(shard, request);

    public void Send(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        if (ReaderWorkQueue.IsRunning && shards.Find(shard) is { } host && FlushScope.IsActive)
            host.Submit(new ReaderReply(receiver, work), request);
        else
            silo.Send(shard, request, receiver, inline);
    }

    /// <summary>Delivers a reply as queued work, because the primary replies under its lock.</summary>
    private sealed class ReaderReply(IReplyReceiver receiver, ReaderWorkQueue work) : ReplyToken, IThreadPoolWorkItem
    {
        private PooledBuffer? _reply;

        void IThreadPoolWorkItem.Execute()
        {
            IContinuations? continuations = null;
            receiver.OnReply(_reply!.Span, ref continuations);
            _reply.ReleaseReceived();
            continuations?.Start();
        }

        protected override void Answer(PooledBuffer reply)
        {
            _reply = reply;
            work.QueueShort(this);
        }
    }
}
