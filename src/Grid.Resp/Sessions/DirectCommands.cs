using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;
using Grid.Storage;
using Grid.Transport.Telemetry;

namespace Grid.Resp.Sessions;

/// <summary>Collects a connection's consecutive commands for primaries on this silo, and executes them in order on the reading thread.</summary>
/// <remarks>
/// The session flushes before it starts any other command or stops reading. A command that is declined becomes a call, and so do those
/// after it, which would otherwise overtake it. Gets follow only the calls for their own shard, so those for this silo stay together when
/// others are in between. Not thread-safe.
/// </remarks>
internal sealed class DirectCommands(RespSession session)
{
    private DirectWindow? _window;

    /// <summary>Whether a write may still take effect although it was answered. Only a call can be ordered after it.</summary>
    public bool HasUnknownWrite { get; set; }

    /// <summary>Writes the reply for the result of a get, a set or a command that its shard has not rejected.</summary>
    public static void WriteReply(RespWriter reply, OperationKind kind, in OperationResult result)
    {
        if (kind == OperationKind.Get)
            WriteValue(reply, result.Status == OperationStatus.Ok, result.Value);
        else
            reply.Raw(kind == OperationKind.Set ? "+OK\r\n"u8 : result.Value);
    }

    /// <summary>Writes the reply for a get.</summary>
    public static void WriteValue(RespWriter reply, bool isFound, ReadOnlySpan<byte> value)
    {
        if (isFound)
            reply.Bulk(value);
        else
            reply.Null();
    }

    /// <summary>Adds a command, or returns false if it must become a call.</summary>
    public bool TryAdd(RespCommand command, in Operation operation, ReadOnlySpan<byte> encoded)
    {
        RespServer server = session.Server;
        ClientState state = session.State;
        bool isWrite = command.Spec!.CanWrite;
        if (HasUnknownWrite || state.IsMuted || encoded.Length > DirectWindow.MaxBytes)
            return false;

        // Only a call can be withdrawn when its client has gone, and only a call reports the version that tracking needs.
        if (isWrite && (session.Disconnected.IsCancellationRequested || state.Tracker is not null))
            return false;

        // A single silo ends its calls so soon that waiting for them costs less than turning the rest of the pipeline into calls.
        bool isGet = operation.Kind == OperationKind.Get;
        bool waits = session.HasCalls && server.Local.IsEverything;
        if (session.HasCalls && (state.Tracker is not null || !(waits || (isGet && !session.HasWideCalls))))
            return false;

        KeyspaceRouting routing = _window?.Routing ?? server.Local.Routing;
        ulong hash = KeyHash.Compute(operation.Key);
        int shard = server.Data.ShardOf(routing, state.Keyspace, operation.Key, hash);
        if (isGet ? _window is null && !server.Local.CanGet(shard) : !server.Local.CanExecute(shard, isWrite))
            return false;
        if (waits)
        {
            Flush();
            session.HoldUntilIdle(command, new RespRequest(encoded));
            return true;
        }

        _window ??= DirectWindow.Rent(session, routing);
        _window.Add(command, shard, hash, _window.IsContinuedBy(command, operation.Key), operation, encoded);
        if (_window.IsFull)
            Flush();
        return true;
    }

    /// <summary>Queues a reply, or starts a call, for each command that was added.</summary>
    public void Flush()
    {
        if (_window is not null)
            Execute(_window);
    }

    private void Execute(DirectWindow window)
    {
        _window = null;
        try
        {
            DateTime? tracedFrom = GridSpans.Source.HasListeners() ? session.Server.Time.GetUtcNow().UtcDateTime : null;
            int executed = session.Server.Local.Execute(window, new RespWriter(window.Replies, session.State.IsResp3));
            Count(window.Commands[..executed], window.Replies.Span);
            if (tracedFrom is { } began)
                Trace(window, executed, began);
            Deliver(window, executed);
        }
        catch (OutOfMemoryException)
        {
            // Some of the commands may have run, so no error reply would be right for all of them.
            session.Peer.Close("the silo had no memory left for its replies");
            session.End();
        }
        finally
        {
            window.Return();
        }
    }

    /// <summary>Queues the replies and starts the calls, in the order of the commands.</summary>
    private void Deliver(DirectWindow window, int executed)
    {
        ReadOnlySpan<DirectCommand> commands = window.Commands;
        ReadOnlySpan<byte> replies = window.Replies.Span;
        int queuedBytes = 0;
        for (int i = 0; i < commands.Length; i++)
        {
            if (i < executed && !commands[i].IsCall)
                continue;
            int end = i < executed ? commands[i].ReplyStart : replies.Length;
            Queue(replies[queuedBytes..end]);
            queuedBytes = end;
            ShardCommands.ForwardDeclined(session, session.Server.Commands.Indexed[commands[i].Index], window.OperationAt(i));
        }

        Queue(replies[queuedBytes..]);
    }

    private void Queue(ReadOnlySpan<byte> replies)
    {
        if (!replies.IsEmpty)
            session.Replies.Append(replies);
    }

    /// <summary>Records a span, with the duration of the window, for each sampled command that was answered. Calls have their own.</summary>
    private void Trace(DirectWindow window, int executed, DateTime began)
    {
        DateTime ended = session.Server.Time.GetUtcNow().UtcDateTime;
        foreach (ref readonly DirectCommand command in window.Commands[..executed])
        {
            string name = session.Server.Commands.Indexed[command.Index].Name;
            if (command.IsCall || GridSpans.StartCall(window.Keyspace, name, count: 1) is not { } span)
                continue;
            span.SetStartTime(began).SetEndTime(ended).SetTag(GridAttributes.Shard, command.Shard);
            GridSpans.Stop(span, RespErrors.IsIndeterminate(window.Replies.Span[command.ReplyStart..]) ? "indeterminate" : null);
        }
    }

    /// <summary>Updates the statistics, once for each run of equal commands. Calls update them when they complete.</summary>
    private void Count(ReadOnlySpan<DirectCommand> executed, ReadOnlySpan<byte> replies)
    {
        RespServer server = session.Server;
        for (int i = 0, answered = 0; i < executed.Length; i++)
        {
            ref readonly DirectCommand command = ref executed[i];
            answered += command.IsCall ? 0 : 1;
            if (!command.IsCall && replies[command.ReplyStart] == (byte)RespType.Error)
            {
                server.Counters.OnReply(replies[command.ReplyStart..], server.Commands.Indexed[command.Index].Name);
                HasUnknownWrite |= RespErrors.IsIndeterminate(replies[command.ReplyStart..]);
            }

            if (answered == 0 || (i + 1 < executed.Length && executed[i + 1].Index == command.Index))
                continue;
            server.SlowLog.Observe(session, server.Commands.Indexed[command.Index].Name, session.State.ActiveAt, answered);
            server.Counters.Add(PortCounter.Operations, answered);
            answered = 0;
        }
    }
}
