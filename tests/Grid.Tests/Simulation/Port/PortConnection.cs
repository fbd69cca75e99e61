using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Formats.Buffers;
using Grid.Histories;
using Grid.Resp.Sessions;

namespace Grid.Tests.Simulation.Port;

/// <summary>A TCP connection between a Redis client and a real <see cref="RespSession"/>. It delays bytes and splits them anywhere.</summary>
/// <remarks>The client reads all that the port has written, even after it has closed its end or the silo has died.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The session is disposed when the connection closes, or ends with its silo.")]
internal sealed class PortConnection : IRespPeer
{
    private const int MaxDelayUs = 500;

    private readonly World _world;
    private readonly RespSession _session;
    private readonly Queue<Action<Reply?>> _awaited = new();
    private long _lastInputUs;
    private long _lastOutputUs;
    private bool _isClosedByPort;

    public PortConnection(SimPort port, bool isResp3)
    {
        Port = port;
        _world = port.Silo.World;
        _session = new RespSession(port.Server, this);
        _session.State.IsResp3 = isResp3;
    }

    public SimPort Port { get; }

    /// <summary>Whether the client can send.</summary>
    public bool IsOpen { get; private set; } = true;

    public int Unanswered => _awaited.Count;

    EndPoint? IRespPeer.RemoteEndPoint => null;

    EndPoint? IRespPeer.LocalEndPoint => null;

    /// <summary>Returns what a reply, or the lack of one, says about its command. Any error that is not documented fails the run.</summary>
    public HistoryOutcome OutcomeOf(Reply? reply)
    {
        if (reply is not { IsError: true })
            return reply is null ? HistoryOutcome.Unknown : HistoryOutcome.Done;
        string prefix = reply.Text!.Split(' ')[0];
        _world.Count($"Port{prefix}");
        if (prefix is not ("INDETERMINATE" or "TRYAGAIN" or "NOREPLICAS" or "NOSCRIPT" or "EXECABORT" or "OOM"))
            _world.Fail($"Invariant P5: a Redis command fails in an undocumented way: {reply.Text}");
        return prefix == "INDETERMINATE" ? HistoryOutcome.Unknown : HistoryOutcome.Refused;
    }

    /// <summary>Sends a command without waiting for earlier replies.</summary>
    /// <param name="command">The name and the arguments.</param>
    /// <param name="onReply">Receives the reply, or null if the connection ends first.</param>
    public void Send(string[] command, Action<Reply?>? onReply = null)
    {
        _world.Note($"{Describe()} sends {Summarize(command)}");
        _awaited.Enqueue(reply =>
        {
            _world.Note($"{Describe()} gets {reply?.ToString() ?? "no reply"} for {Summarize(command)}");
            onReply?.Invoke(reply);
        });
        string arguments = string.Concat(command.Select(static word => $"${word.Length}\r\n{word}\r\n"));
        byte[] bytes = Encoding.ASCII.GetBytes($"*{command.Length}\r\n{arguments}");
        int split = _world.Random.Chance(0.2) ? _world.Random.Between(1, bytes.Length - 1) : 0;
        if (split > 0)
            ToPort(() => Receive(bytes.AsSpan(0, split)));
        ToPort(() => Receive(bytes.AsSpan(split)));
    }

    /// <summary>Closes the client's end.</summary>
    public void HangUp()
    {
        _world.Note($"{Describe()} hangs up");
        IsOpen = false;
        ToPort(EndInput);
    }

    /// <summary>Lets the client notice that the silo has died.</summary>
    public void Reset()
    {
        IsOpen = false;
        ToClient(OnEnded);
    }

    void IRespPeer.OnOutput() => _world.After(_world.Random.Below(MaxDelayUs), Port.Silo, Write);

    void IRespPeer.Close(string? violation)
    {
        if (violation is not null || IsOpen)
            _world.Fail($"Invariant P5: the port of {Port.Silo.Name} closes a connection: {violation}");
        if (_isClosedByPort)
            return;
        _isClosedByPort = true;
        _world.After(0, Port.Silo, () =>
        {
            _session.Dispose();
            ToClient(OnEnded);
        });
    }

    Task<string> IRespPeer.LogInAsync(string? name, string secret) => throw new NotSupportedException();

    private static string Summarize(string[] command) => string.Join(' ', command.Select(static word => word.Length < 40 ? word : "SCRIPT"));

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_disconnected")]
    private static extern ref CancellationTokenSource DisconnectionOf(RespSession session);

    private string Describe() => $"connection {_session.State.Id} of {Port.Silo.Name}";

    private void Receive(ReadOnlySpan<byte> bytes)
    {
        if (!_session.ReceiveAsync(bytes).IsCompleted)
            _world.Fail($"Invariant P5: the port of {Port.Silo.Name} stops reading a short pipeline.");
    }

    /// <summary>The session would run the callbacks of its token on the thread pool, so the token is canceled here first.</summary>
    private void EndInput()
    {
        _session.Presence.OnInputEnded();
        DisconnectionOf(_session).Cancel();
        _session.EndInput();
    }

    private void Write()
    {
        MemoryStream replies = new();
        while (_session.Replies.Take() is PooledBuffer output)
        {
            replies.Write(output.Span);
            output.Release();
        }

        _session.OnWritten();
        replies.Position = 0;
        ToClient(() =>
        {
            while (replies.Position < replies.Length)
                _awaited.Dequeue()(Reply.Read(replies));
        });
    }

    private void OnEnded()
    {
        while (_awaited.TryDequeue(out Action<Reply?>? unanswered))
            unanswered(null);
    }

    private void ToPort(Action arrive) => Deliver(ref _lastInputUs, Port.Silo, arrive);

    private void ToClient(Action arrive) => Deliver(ref _lastOutputUs, silo: null, arrive);

    /// <summary>Keeps the order of one direction. Events with the same time run in the order in which they were scheduled.</summary>
    private void Deliver(ref long lastUs, SimSilo? silo, Action arrive)
    {
        lastUs = Math.Max(lastUs, _world.NowUs + _world.Random.Below(MaxDelayUs));
        _world.After(lastUs - _world.NowUs, silo, arrive);
    }
}
