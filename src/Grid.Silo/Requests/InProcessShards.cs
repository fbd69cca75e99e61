using System.Diagnostics;
using Grid.Client.Local;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Node.Primaries;
using Grid.Transport;

namespace Grid.Silo.Requests;

/// <summary>Gives a client in the silo's process access to the silo's primaries.</summary>
/// <param name="shards">The primaries.</param>
/// <param name="reads">Executes direct reads.</param>
internal sealed class InProcessShards(LocalShards shards, ReadExecutor reads) : ILocalShards
{
    public bool Contains(int shard) => shards.Find(shard) is not null;

    public ReadDecline Read(int shard, string keyspace, in Operation read, long routingVersion, PooledBuffer result) => read.IsCommand
        ? reads.ReadCommand(shard, keyspace, read, routingVersion, result)
        : reads.Read(shard, keyspace, read.Key, read.Kind, routingVersion, result);

    public ReadDecline Bypass(int shard) => reads.Bypass(shard);

    public SiloResult Query(SiloQuery query) => reads.Queries.Execute(query, Stopwatch.GetTimestamp());

    public bool TrySend(
        int shard, PooledBuffer request, IReplyReceiver receiver, ILocalReplies later, bool inline, long sentAt, out PooledBuffer? reply)
    {
        reply = null;
        if (shards.Find(shard) is not { } host)
            return false;
        LocalCall call = new(receiver, later, inline, sentAt);
        host.Submit(call, request);
        reply = call.TakeReadyReply();
        return true;
    }

    private sealed class LocalCall(IReplyReceiver receiver, ILocalReplies later, bool inline, long sentAt) : ReplyToken(sentAt)
    {
        private PooledBuffer? _reply;

        /// <summary>Set by the reply or by the sender's return, whichever is first. The second one delivers the reply.</summary>
        private bool _hasFirstEvent;

        public override bool CanExecuteInline => inline;

        /// <summary>Returns the reply if it has arrived. Otherwise it is delivered later.</summary>
        public PooledBuffer? TakeReadyReply() => Interlocked.Exchange(ref _hasFirstEvent, true) ? _reply : null;

        protected override void Answer(PooledBuffer reply)
        {
            _reply = reply;
            if (Interlocked.Exchange(ref _hasFirstEvent, true))
                later.Add(receiver, reply);
        }
    }
}
