using System.Collections.Concurrent;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Node.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Requests;
using Grid.Transport;
using Grid.Transport.Frames;

namespace Grid.Silo.Pairs;

/// <summary>
/// Sends heartbeats and lease requests on the duplex connection to a silo. They share their write with the replication heartbeats there,
/// whereas each Orleans call wakes several threads on both silos.
/// </summary>
/// <remarks>
/// Thread-safe. Callers use Orleans calls unless <see cref="IsAvailable"/>: two silos may have no duplex connection, and neither kind of
/// request may wait long behind replication data. Calls have no timers; the connection's watchdog ends those to a silent silo.
/// Their continuations run on the thread that reads the connection, and must not block.
/// </remarks>
internal sealed class ControlCalls(ISiloConnections connections, TimeProvider time)
{
    /// <summary>While a call has been in flight for longer, the following ones of its kind avoid the connection.</summary>
    public static readonly TimeSpan MaxDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>The start of the oldest call in flight.</summary>
    private readonly ConcurrentDictionary<(string Silo, FrameKind Kind), long> _inFlight = new();
    private long _heartbeatAt;

    /// <summary>The time since this silo last sent a heartbeat, which it does on the thread pool.</summary>
    public TimeSpan SinceHeartbeat => time.GetElapsedTime(Volatile.Read(ref _heartbeatAt));

    /// <summary>Returns whether a silo has a duplex connection on which no call of this kind is late.</summary>
    public bool IsAvailable(string silo, FrameKind kind)
    {
        bool isLate = _inFlight.TryGetValue((silo, kind), out long sentAt) && time.GetElapsedTime(sentAt) > MaxDelay;
        return !isLate && connections.Find(silo) is { IsDuplex: true, IsOpen: true };
    }

    /// <summary>Sends a heartbeat, and returns the silo's membership version.</summary>
    /// <exception cref="RequestLostException">The call failed.</exception>
    public async Task<MembershipVersion> SendHeartbeatAsync(string silo)
    {
        Volatile.Write(ref _heartbeatAt, time.GetTimestamp());
        long askedAtMs = time.NowMs;
        PooledBuffer reply = await CallAsync(silo, FrameKind.Heartbeat, PooledBuffer.Rent(1)).ConfigureAwait(false);
        SpanReader reader = new(reply.Span);
        MembershipVersion version = new(reader.ReadInt64());
        SiloClock.Of(time).NotePeer(silo, askedAtMs, reader.ReadInt64());
        reply.ReleaseReceived();
        return version;
    }

    /// <summary>Requests leases from a silo's copies, and returns which were granted.</summary>
    /// <exception cref="RequestLostException">The call failed.</exception>
    public async Task<bool[]> RequestLeasesAsync(string silo, LeaseCall[] calls)
    {
        PooledBuffer request = PooledBuffer.Rent(calls.Length * ControlFrames.MaxLeaseBytes);
        foreach (LeaseCall call in calls)
            ControlFrames.WriteLease(request, call);
        PooledBuffer reply = await CallAsync(silo, FrameKind.Leases, request).ConfigureAwait(false);
        bool[] granted = new bool[reply.Length];
        for (int i = 0; i < granted.Length; i++)
            granted[i] = reply.Span[i] == 1;
        reply.ReleaseReceived();
        return granted;
    }

    /// <summary>Sends a request with the next write of the current <see cref="FlushScope"/>, or at once, and releases it.</summary>
    private async Task<PooledBuffer> CallAsync(string silo, FrameKind kind, PooledBuffer request)
    {
        long sentAt = time.GetTimestamp();
        _inFlight.TryAdd((silo, kind), sentAt);
        try
        {
            ReplyTask reply = new();
            bool isSent;
            using (FlushScope.Begin())
                isSent = connections.Find(silo) is { IsDuplex: true } connection && connection.TrySend(kind, request, reply, inline: false);
            request.Release();
            return isSent ? await reply.Task.ConfigureAwait(false) : throw new RequestLostException("The connection is closed or full.");
        }
        catch (Exception failure) when (failure is not RequestLostException)
        {
            // A connection fails its requests with the exception that closed it, which depends on its transport.
            throw new RequestLostException(failure.Message);
        }
        finally
        {
            _inFlight.TryRemove(KeyValuePair.Create((silo, kind), sentAt));
        }
    }
}
