using Grid.Client.Local;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Silo.Primaries;

/// <summary>Gives a client in the silo's process access to the silo's primaries.</summary>
/// <param name="shards">The primaries.</param>
/// <param name="reads">Executes direct reads.</param>
/// <param name="work">Delivers the replies that have to wait. A primary replies under its lock, where callers must not resume.</param>
internal sealed class InProcessShards(LocalShards shards, ReadExecutor reads, IWorkQueue work) : ILocalShards
{
    public bool Contains(int shard) => shards.Find(shard) is not null;

    public bool TryRead(int shard, string keyspace, ReadOnlySpan<byte> key, OperationKind kind, long routingVersion, PooledBuffer result) =>
        reads.TryRead(shard, keyspace, key, kind, routingVersion, result);

    public bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline, out PooledBuffer? reply)
    {
        reply = null;
        if (shards.Find(shard) is not { } host)
            return false;
        LocalCall call = new(receiver, work, inline);
        host.Submit(call, request);
        if (inline)
            reply = call.TakeReadyReply();
        return true;
    }

    private sealed class LocalCall(IReplyReceiver receiver, IWorkQueue work, bool inline) : ReplyToken, IThreadPoolWorkItem
    {
        private PooledBuffer? _reply;

        /// <summary>Set by the reply or by the sender's return, whichever is first. The second one delivers the reply.</summary>
        private bool _hasFirstEvent;

        public override bool CanExecuteInline => inline;

        /// <summary>Returns the reply if it has arrived. Otherwise the receiver gets it.</summary>
        public PooledBuffer? TakeReadyReply() => Interlocked.Exchange(ref _hasFirstEvent, true) ? _reply : null;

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
            if (!inline || Interlocked.Exchange(ref _hasFirstEvent, true))
                work.QueueNext(this);
        }
    }
}
