using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;

namespace Grid.Resp.Sessions;

/// <summary>
/// The state machine of one connection, without I/O. It starts commands in order and as early as <see cref="CommandOrder"/> and the limits
/// allow, and keeps the input that it cannot start yet.
/// </summary>
/// <remarks>Thread-safe. Commands start under its lock, so a handler must not take the lock of another session.</remarks>
internal sealed class RespSession : IDisposable
{
    /// <summary>The unprocessed input from which the connection is no longer read, unless its client is not reading.</summary>
    public const int MaxBacklogBytes = 1 << 20;

    /// <summary>The same for a client that is not reading. Many clients send a whole pipeline before they read its first reply.</summary>
    public const long MaxReadAheadBytes = 512 << 20;

    /// <summary>The unwritten output from which the connection is closed. Only commands in flight can add that much.</summary>
    public const long MaxOutputBytes = 512 << 20;

    /// <summary>How long a client can go without reading while it cannot send either, or while it holds scarce memory.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How long commands wait for their client to read. A client that never reads must learn that they do not run.</summary>
    public static readonly TimeSpan ReadAheadTimeout = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly RequestParser _parser = new();
    private readonly CommandOrder _order;
    private readonly StartQueue _starts;
    private readonly ReusableBuffer _reply = new();
    private readonly CancellationTokenSource _disconnected = new();
    private readonly RespBuffers.Account _account;
    private readonly InputBacklog _backlog;
    private TimeSpan? _abandonedAfter;
    private TaskCompletionSource? _readable;
    private bool _isAdvancing;
    private bool _isExclusive;
    private bool _isInputOver;
    private bool _isEnding;

    public RespSession(RespServer server, IRespPeer peer)
    {
        (Server, Peer) = (server, peer);
        State = new ClientState(server.Clients.NextId(), server.Databases, server.Time.GetTimestamp());
        _order = new CommandOrder(server.UnorderedWriters);
        _starts = new StartQueue(server, _order);
        _account = new RespBuffers.Account(server.Buffers, peer);
        _backlog = new InputBacklog(_account);
        Replies = new ReplyQueue(peer.OnOutput, _account);
        Direct = new DirectCommands(this);
        Presence = new ClientPresence(State, server.Time);
        Disconnected = _disconnected.Token;
    }

    public RespServer Server { get; }

    public IRespPeer Peer { get; }

    public ClientState State { get; }

    public ReplyQueue Replies { get; }

    public DirectCommands Direct { get; }

    public ClientPresence Presence { get; }

    /// <summary>Canceled when the client has stopped sending.</summary>
    public CancellationToken Disconnected { get; }

    public bool HasCalls => !_order.IsEmpty || _starts.HasCalls;

    /// <summary>Whether a get may have to follow a call that isn't in the pipeline of its shard.</summary>
    public bool HasWideCalls => _order.HasWide || _starts.HasCalls;

    private bool IsOutputFull => Replies.Bytes >= Server.Buffers.PauseOutputBytes;

    private bool AcceptsInput => _backlog.Bytes < MaxBacklogBytes
        || (IsOutputFull && _backlog.Bytes < MaxReadAheadBytes && !Server.Buffers.IsScarce && Server.IsAuthenticated(State));

    /// <summary>Processes input. Call it again only after the returned task has completed.</summary>
    public Task ReceiveAsync(ReadOnlySpan<byte> input)
    {
        lock (_lock)
        {
            State.ActiveAt = Server.Time.GetTimestamp();
            if (_backlog.Bytes == 0)
                Run(ref input);
            if (!input.IsEmpty && !_isEnding)
                _backlog.Write(input);
            Advance();
            return AcceptsInput ? Task.CompletedTask : (_readable = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>Reports the end of the input. The commands received so far still run, up to the first one that would block.</summary>
    /// <param name="isPortStopping">Whether the port has ended the input, in which case the client still reads.</param>
    public void EndInput(bool isPortStopping = false)
    {
        lock (_lock)
        {
            _isInputOver = true;
            if (!isPortStopping)
                Presence.OnInputEnded();
            _ = _disconnected.CancelAsync();
            Advance();
        }
    }

    /// <summary>Ignores all further commands, and closes the connection after the replies to the earlier ones.</summary>
    public void End()
    {
        lock (_lock)
        {
            _isEnding = true;
            Advance();
        }
    }

    /// <summary>Reports that <see cref="ReplyQueue.Take"/> has been called after a write.</summary>
    public void OnWritten()
    {
        State.Subscriptions?.CheckOutput();
        Resume();
    }

    /// <summary>Starts the commands that no longer have to wait.</summary>
    public void Resume()
    {
        lock (_lock)
            Advance();
    }

    /// <summary>Reports periodically that a write is waiting for the client to read.</summary>
    /// <param name="stalled">How long it has waited.</param>
    public void OnStalled(TimeSpan stalled)
    {
        State.Subscriptions?.CheckOutput();
        lock (_lock)
        {
            // Other connections may have freed memory.
            Advance();
            if (stalled < StallTimeout)
                return;
            if (_backlog.Bytes > 0 && IsOutputFull && (!AcceptsInput || stalled >= ReadAheadTimeout))
                AbandonBacklog(stalled);
            else if (stalled - _abandonedAfter >= StallTimeout)
                Peer.Close(null);
            else if (_abandonedAfter is null && Server.Buffers.IsScarce && IsOutputFull)
                Peer.Close($"the client has not read for {StallTimeout.TotalSeconds} s, and the RESP port is short of memory");
        }
    }

    /// <summary>Ends the session after its connection has closed. Calls in flight complete without a reader.</summary>
    public void Dispose()
    {
        EndInput();
        End();
        State.Subscriptions?.Dispose();
        Server.Tracking.Stop(State);
        _account.Dispose();
    }

    /// <summary>Runs a command at the port and queues its reply.</summary>
    public void Reply(RespHandler handler, CommandArguments arguments)
    {
        Direct.Flush();
        _reply.Clear();
        handler(this, arguments, new RespWriter(_reply.Buffer, State.IsResp3));
        Server.Counters.OnReply(_reply.Buffer.Span);
        if (!State.IsMuted)
            Replies.Append(_reply.Buffer.Span, isIndependent: State is { Transaction: not null } or { Tracker.Caching: not null });
    }

    /// <summary>Queues a message after the replies to all commands that have started, except one that is blocked.</summary>
    public void Push(ReadOnlySpan<byte> message)
    {
        lock (_lock)
        {
            Direct.Flush();
            if (Replies.Bytes > MaxOutputBytes)
                Peer.Close($"more than {MaxOutputBytes >> 20} MiB of replies were waiting for the client");
            else
                Replies.Append(message, isMessage: true);
        }
    }

    /// <summary>Starts a command again when no call is in flight. No later command starts before it.</summary>
    public void HoldUntilIdle(RespCommand command, RespRequest request) =>
        _starts.Hold(() => _order.IsEmpty, () => RespServer.Start(this, command, request.Arguments, request.Encoded));

    /// <summary>Sends an operation whose reply goes to the client as it is.</summary>
    public void Forward(ShardCall call, in Operation operation)
    {
        Direct.Flush();
        (call.StartedAt, call.IsMuted) = (State.ActiveAt, State.IsMuted);
        Replies.Reserve(call);
        _starts.Send(call, operation);
    }

    /// <summary>Sends an operation for a handler.</summary>
    /// <returns>The reply, which may be an error.</returns>
    public Task<byte[]> CallAsync(ShardCall call, in Operation operation)
    {
        call.Result = new TaskCompletionSource<byte[]>();
        lock (_lock)
        {
            _starts.Send(call, operation);
            if (_starts.HasCalls)
                Advance();
        }

        return call.Result.Task;
    }

    /// <summary>Reserves the next reply for a handler that has to wait.</summary>
    public void Defer(RespCommand command, RespRequest request, AsyncRespHandler handler, Scheduling scheduling)
    {
        PendingReply slot = new() { IsBlocking = scheduling == Scheduling.Blocking, IsMuted = State.IsMuted };
        bool isExclusive = _isExclusive = scheduling is Scheduling.Exclusive or Scheduling.Blocking;
        Replies.Reserve(slot);
        if (scheduling == Scheduling.Concurrent)
            Start();
        else
            _starts.Hold(() => isExclusive ? _order.IsEmpty : !_order.HasWrites, Start);

        void Start() => _ = RunAsync(command, request, handler, slot, isExclusive);
    }

    /// <summary>Handles the reply to a call.</summary>
    public void OnCompleted(ShardCall call, ReadOnlySpan<byte> reply)
    {
        Server.Bulk.Exit(call, reply);
        if (call.IsWrite)
            State.Tracker?.OwnWrites.OnCompleted(call);
        if (call.Result is null)
        {
            Server.SlowLog.Observe(this, call.Command, call.StartedAt);
            Server.Counters.OnReply(reply, call.Command);
        }

        lock (_lock)
        {
            _starts.OnCompleted(call, reply);
            Direct.HasUnknownWrite |= RespErrors.IsIndeterminate(reply);
            Presence.OnProgress();
            if (call.Result is null)
                Replies.Complete(call, reply);
            Advance();
        }

        call.Result?.SetResult(reply.ToArray());
    }

    private async Task RunAsync(RespCommand command, RespRequest request, AsyncRespHandler handler, PendingReply slot, bool isExclusive)
    {
        long startedAt = Server.Time.GetTimestamp();
        RespWriter reply = new(PooledBuffer.Rent(64), State.IsResp3);
        try
        {
            await handler(this, request, reply).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            reply.Buffer.Truncate(0);
            reply.Error(Server.Describe(failure));
        }

        Server.Counters.OnReply(reply.Buffer.Span, command.Name);
        if (!slot.IsBlocking)
            Server.SlowLog.Observe(this, command.Name, startedAt);
        lock (_lock)
        {
            Replies.Complete(slot, reply.Buffer.Span);
            Direct.HasUnknownWrite |= RespErrors.IsIndeterminate(reply.Buffer.Span);
            _isExclusive &= !isExclusive;
            Advance();
        }

        reply.Buffer.Release();
    }

    /// <summary>Starts whatever has become possible, and closes the connection if it is finished.</summary>
    private void Advance()
    {
        if (_isAdvancing)
            return;
        if (_backlog.Bytes > 0 || !_starts.IsEmpty)
            RunBacklog();
        if (Replies.Bytes > MaxOutputBytes)
            Peer.Close($"more than {MaxOutputBytes >> 20} MiB of replies were waiting for the client");
        else if ((_isEnding || (_isInputOver && _backlog.Bytes == 0)) && Replies.IsDrained)
            Peer.Close(null);
    }

    private void RunBacklog()
    {
        ReadOnlySpan<byte> input;
        do
        {
            input = _backlog.Peek();
            int length = input.Length;
            Run(ref input);
            _backlog.Consume(length - input.Length);
        }
        while (input.IsEmpty && _backlog.Bytes > 0);
        if (_isEnding)
            _backlog.Clear();
        if (_readable is null || !AcceptsInput)
            return;
        _readable.SetResult();
        _readable = null;
    }

    /// <summary>
    /// Ends a pipeline whose client does not read. The rest of its input is discarded, so that the client finishes sending and then reads
    /// which commands have run.
    /// </summary>
    private void AbandonBacklog(TimeSpan stalled)
    {
        (_isEnding, _abandonedAfter, State.IsMuted) = (true, stalled, false);
        Server.Audit.Refused(State.User, Peer.RemoteEndPoint, "the client sent more commands than the port can hold without reading replies");
        Reply(static (_, _, reply) => reply.Error("LIMIT this command and all later ones were not run, because too many replies were " +
            "unread. Send shorter pipelines, or read replies while sending"), default);
        Advance();
    }

    /// <summary>Starts the held steps, and then the commands in <paramref name="input"/>, until one of them has to wait.</summary>
    private void Run(ref ReadOnlySpan<byte> input)
    {
        _isAdvancing = true;
        try
        {
            while (_starts.StartReady() && !input.IsEmpty && HasCapacity() && _parser.TryRead(ref input, !Server.IsAuthenticated(State)))
                Server.Dispatch(this, _parser.Arguments, _parser.Encoded);
            Direct.Flush();
        }
        catch (ProtocolException violation)
        {
            Direct.Flush();
            (_isEnding, State.IsMuted) = (true, false);
            if (violation.IsHttp)
                Peer.Close("it sent HTTP to the RESP port");
            else
                Reply((_, _, reply) => reply.Error($"ERR Protocol error: {violation.Message}"), default);
        }
        finally
        {
            _isAdvancing = false;
            _parser.Trim();
            _account.SetUnfinished(_parser.UnfinishedBytes + (State.Transaction?.MemoryBytes ?? 0));
            _reply.Clear(isReused: false);
        }
    }

    private bool HasCapacity()
    {
        (int maxCommands, long maxBytes) = Server.PipelineLimits();
        return !_isEnding && !_isExclusive && !IsOutputFull && Replies.Count < maxCommands && _order.Bytes + _starts.Bytes < maxBytes;
    }
}
