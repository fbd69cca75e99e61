using System.Diagnostics;
using System.IO.Pipelines;
using System.Net;
using Grid.Formats.Buffers;
using Grid.Resp.Sessions;
using Grid.Transport;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Grid.Resp.Port;

/// <summary>Moves bytes between a connection and its <see cref="RespSession"/>.</summary>
internal sealed class RespConnection : IRespPeer, IThreadPoolWorkItem, IDisposable
{
    private static readonly TimeSpan StallCheckPeriod = TimeSpan.FromSeconds(1);

    private readonly ConnectionContext _context;
    private readonly IDuplexPipe _transport;
    private readonly RespLogin _login;
    private readonly IWorkQueue _work;
    private readonly RespSession _session;
    private readonly CancellationToken _stopping;

    public RespConnection(ConnectionContext context, RespServer server, RespLogin login, IWorkQueue work, CancellationToken stopping)
    {
        (_context, _transport, _login, _work, _stopping) = (context, context.Transport, login, work, stopping);
        _session = new RespSession(server, this);
    }

    public EndPoint? RemoteEndPoint => _context.RemoteEndPoint;

    public EndPoint? LocalEndPoint => _context.LocalEndPoint;

    /// <summary>Serves the connection until it is closed.</summary>
    /// <param name="user">The user that the client's certificate names, or an empty string.</param>
    /// <param name="role">The role of the port that accepted the connection.</param>
    public async Task RunAsync(string user, PortRole role)
    {
        TaskCompletionSource closed = new();
        using CancellationTokenRegistration closing = _context.ConnectionClosed.UnsafeRegister(_ => closed.TrySetResult(), null);
        _session.Server.LogIn(_session.State, user);
        _session.State.Role = role;
        _session.State.RequiresLogin = RespLogin.LacksCertificate(_context);
        _session.Server.Counters.Add(PortCounter.Connections);
        _session.Server.Clients.Add(_session);
        await ReadAsync(closed.Task).ConfigureAwait(false);
        _session.EndInput();
        await closed.Task.ConfigureAwait(false);
    }

    public void Dispose()
    {
        _session.Server.Clients.Remove(_session);
        _session.Dispose();
    }

    public void OnOutput() => _work.QueueSending(this);

    public void Close(string? violation)
    {
        if (violation is not null)
            _session.Server.Audit.Refused(_session.State.User, RemoteEndPoint, violation);
        _context.Abort();
    }

    public Task<string> LogInAsync(string? name, string secret) => _login.LogInAsync(_context, name, secret);

    void IThreadPoolWorkItem.Execute() => _ = WriteAsync();

    private async Task ReadAsync(Task closed)
    {
        for (bool isOver = false; !isOver && !closed.IsCompleted;)
        {
            ReadResult read = await _transport.Input.ReadAsync().ConfigureAwait(false);
            foreach (ReadOnlyMemory<byte> segment in read.Buffer)
            {
                if (Receive(segment.Span) is { IsCompleted: false } readable && await Task.WhenAny(readable, closed).ConfigureAwait(false) == closed)
                    return;
            }

            _transport.Input.AdvanceTo(read.Buffer.End);
            isOver = read.IsCompleted;
        }
    }

    private Task Receive(ReadOnlySpan<byte> input)
    {
        using FlushScope scope = FlushScope.Begin();
        _session.Server.Counters.Add(PortCounter.InputBytes, input.Length);
        return _session.ReceiveAsync(input);
    }

    /// <summary>Writes until no output is left. <see cref="ReplyQueue"/> ensures that only one call runs at a time.</summary>
    private async Task WriteAsync()
    {
        try
        {
            PooledBuffer? output = _session.Replies.Take();
            while (output is not null)
            {
                if (_stopping.IsCancellationRequested)
                    EndIfAnswered();
                _session.Server.Counters.Add(PortCounter.OutputBytes, output.Length);
                ValueTask<FlushResult> writing = _transport.Output.WriteAsync(output.Memory);
                FlushResult result = writing.IsCompleted ? writing.Result : await WaitForReaderAsync(writing.AsTask()).ConfigureAwait(false);
                if (result.IsCompleted)
                    Close(null);
                output.Release();
                output = _session.Replies.Take();
                _session.OnWritten();
            }
        }
        catch (Exception fault) when (fault is IOException or InvalidOperationException or OperationCanceledException)
        {
            // The TLS session has failed, or was disposed because the connection had closed.
            Close(null);
        }
    }

    /// <summary>
    /// Closes the connection together with the output that is about to be written, if that answers all commands. A client that waits for
    /// each reply can't be sending at that moment, so it finds the connection closed before its next command, and loses none.
    /// </summary>
    private void EndIfAnswered()
    {
        if (_session.Replies.Count > 0 || _session.State is not { Transaction: null, Watched: null })
            return;
        (_context as SocketConnection)?.HoldOutputUntilClose();
        _session.End();
    }

    private async Task<FlushResult> WaitForReaderAsync(Task<FlushResult> writing)
    {
        long startedAt = Stopwatch.GetTimestamp();
        while (!writing.IsCompleted)
        {
            await ((Task)writing.WaitAsync(StallCheckPeriod)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!writing.IsCompleted)
                _session.OnStalled(Stopwatch.GetElapsedTime(startedAt));
        }

        return await writing.ConfigureAwait(false);
    }
}
