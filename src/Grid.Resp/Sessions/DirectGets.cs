using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Resp.Sessions;

/// <summary>Collects a connection's consecutive GETs for primaries on this silo, and executes them together as direct reads.</summary>
/// <remarks>
/// The session adds a GET only while it has no call in flight, and flushes before it starts any other command or stops reading. A GET that
/// is declined becomes a call, and so do the GETs after it, which could otherwise return older values. Not thread-safe.
/// </remarks>
internal sealed class DirectGets(RespSession session)
{
    /// <summary>Enough for the lookups to overlap their cache misses.</summary>
    private const int MaxCount = 32;

    private readonly ReusableBuffer _request = new();
    private readonly ReusableBuffer _replies = new();
    private DirectReadWriter _writer;
    private int _count;

    /// <summary>Writes the reply to a GET whose key was found or is missing.</summary>
    public static void WriteReply(RespWriter reply, in OperationResult result)
    {
        if (result.Status == OperationStatus.Ok)
            reply.Bulk(result.Value);
        else
            reply.Null();
    }

    public void Add(ReadOnlySpan<byte> key)
    {
        if (_count++ == 0)
            _writer = new DirectReadWriter(_request.Buffer, session.Server.Reader.RoutingVersion);
        _writer.Write(session.State.Keyspace, OperationKind.Get, key);

        // All of them may become calls, which must stay within the connection's limits.
        if (_count == MaxCount || !session.Server.HasCapacity(session.Replies.Count + _count, _request.Buffer.Length))
            Flush();
    }

    /// <summary>Queues a reply, or starts a call, for each GET that was added.</summary>
    public void Flush()
    {
        if (_count == 0)
            return;
        (int count, _count) = (_count, 0);
        try
        {
            int answered = Answer();
            DirectReadReader reads = new(_request.Buffer.Span);
            for (int i = 0; answered < count && reads.MoveNext(); i++)
            {
                if (i >= answered)
                    ShardCommands.ForwardGet(session, reads.Key);
            }
        }
        finally
        {
            _request.Clear(isReused: false);
            _replies.Clear(isReused: false);
        }
    }

    /// <returns>The number of GETs before the first one that was declined.</returns>
    private int Answer()
    {
        SpanReader results = new(session.Server.Reader.Read(_request.Buffer.Span));
        RespWriter replies = new(_replies.Buffer, session.State.IsResp3);
        int answered = 0;
        for (; results.Remaining > 0 && OperationResult.Read(ref results) is { Status: not DirectReadReader.Declined } result; answered++)
            WriteReply(replies, result);
        if (answered > 0)
        {
            session.Server.SlowLog.Observe(session, "GET", session.State.ActiveAt, answered);
            session.Replies.Append(replies.Buffer.Span);
        }

        return answered;
    }
}
