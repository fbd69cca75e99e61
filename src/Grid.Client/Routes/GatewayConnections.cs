using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Net;
using Grid.Client.OrleansInternals;
using Microsoft.AspNetCore.Connections;

namespace Grid.Client.Routes;

/// <summary>Tracks an Orleans client's connections to gateways, as connection middleware. Thread-safe.</summary>
internal sealed class GatewayConnections(TimeProvider time)
{
    /// <summary>A frozen silo accepts connections, so each call that chose it again would wait for the handshake to time out.</summary>
    public static readonly TimeSpan QuarantineTime = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<EndPoint, long> _closedAt = new();
    private readonly ConcurrentDictionary<GatewayConnection, bool> _open = new();
    private int _losses;

    /// <summary>The number of connections that have ended. Failed attempts to connect do not count, because they carried no call.</summary>
    public int Losses => Volatile.Read(ref _losses);

    /// <summary>Returns the connections on which the gateway has responded.</summary>
    public GatewayConnection[] GetEstablished() => [.. _open.Keys.Where(static connection => connection.Reads > 0)];

    /// <summary>Tracks a connection while <paramref name="next"/> uses it.</summary>
    /// <exception cref="IOException">The gateway was silent a moment ago. Orleans then chooses another one.</exception>
    public async Task RunAsync(ConnectionContext context, ConnectionDelegate next)
    {
        if (context.RemoteEndPoint is { } gateway && _closedAt.TryGetValue(gateway, out long closedAt) && IsRecent(closedAt))
            throw new IOException($"The gateway at {gateway} has stopped responding.");
        GatewayConnection connection = new(context);
        context.Transport = connection;
        _open[connection] = true;
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            Remove(connection);
        }
    }

    /// <summary>Closes a connection, so that Orleans sends later calls through other gateways.</summary>
    public void Close(GatewayConnection connection)
    {
        foreach (KeyValuePair<EndPoint, long> old in _closedAt.Where(closed => !IsRecent(closed.Value)))
            _closedAt.TryRemove(old);
        if (connection.Gateway is { } gateway)
            _closedAt[gateway] = time.GetTimestamp();
        Reset(connection);
    }

    /// <summary>Closes a connection, and lets Orleans reconnect to the same address immediately.</summary>
    public void Reset(GatewayConnection connection)
    {
        if (Remove(connection))
            connection.Abort();
    }

    /// <summary>Calls <see cref="Reset"/> for all established connections.</summary>
    public void ResetAll() => Array.ForEach(GetEstablished(), Reset);

    private bool IsRecent(long timestamp) => time.GetElapsedTime(timestamp) < QuarantineTime;

    private bool Remove(GatewayConnection connection)
    {
        bool wasOpen = _open.TryRemove(connection, out _);
        if (wasOpen && connection.Reads > 0)
            Interlocked.Increment(ref _losses);
        return wasOpen;
    }
}

/// <summary>The transport of one connection to a gateway, which counts the reads that returned data.</summary>
internal sealed class GatewayConnection(ConnectionContext context) : PipeReader, IDuplexPipe
{
    private readonly IDuplexPipe _transport = context.Transport;
    private int _reads;
    private int _readsBeforeSilence;
    private TimeSpan _silence;

    public int Reads => Volatile.Read(ref _reads);

    public EndPoint? Gateway { get; } = context.RemoteEndPoint;

    public PipeReader Input => this;

    public PipeWriter Output => _transport.Output;

    /// <summary>Records an unanswered probe, and returns the duration of all those since the last read. Not thread-safe.</summary>
    public TimeSpan AddSilence(TimeSpan duration)
    {
        int reads = Reads;
        _silence = reads == _readsBeforeSilence ? _silence + duration : duration;
        _readsBeforeSilence = reads;
        return _silence;
    }

    public void Abort() => context.Abort(new ConnectionAbortedException("The gateway stopped responding."));

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        _transport.Input.ReadAsync(cancellationToken);

    public override bool TryRead(out ReadResult result) => _transport.Input.TryRead(out result);

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (_reads == 0)
            context.Features.Get<ConnectTimeout.Handshake>()?.Complete();

        // The count stays positive when it wraps.
        Volatile.Write(ref _reads, (_reads % int.MaxValue) + 1);
        _transport.Input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => _transport.Input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _transport.Input.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => _transport.Input.CompleteAsync(exception);
}
