using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.Pairs;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Transport.Frames;

namespace Grid.Silo.Pairs;

/// <summary>Responds to the <see cref="ControlCalls"/> of other silos.</summary>
internal sealed class ControlResponder(CopyHost host, SiloMembership membership, ControlCalls calls, TimeProvider time) : IControlResponder
{
    /// <summary>A thread pool that has sent a heartbeat within this time counts as running.</summary>
    private static readonly TimeSpan RecentActivity = TimeSpan.FromMilliseconds(20);

    /// <summary>Returns the length of the thread pool's queue.</summary>
    internal Func<long> CountPendingWork { get; init; } = static () => ThreadPool.PendingWorkItemCount;

    /// <summary>Evaluates lease requests that arrived in an Orleans call.</summary>
    public static bool[] Grant(CopyHost host, LeaseCall[] requests, TimeProvider time) =>
        [.. requests.Select(request => TryGrant(host, request, time.NowMs, Timeout.InfiniteTimeSpan) == true)];

    /// <inheritdoc/>
    public bool TryRespond(FrameKind kind, ReadOnlySpan<byte> request, PooledBuffer response, bool isOnPool)
    {
        if (kind == FrameKind.Leases)
            return TryGrantAll(request, response, isOnPool ? Timeout.InfiniteTimeSpan : TimeSpan.Zero);

        // A silo with a stalled thread pool cannot run its shards, and must look silent although its reading thread works.
        bool isPoolRunning = isOnPool || CountPendingWork() == 0 || calls.SinceHeartbeat < RecentActivity;
        if (!isPoolRunning)
            return false;
        response.WriteInt64(membership.Current.Version.Value);
        response.WriteInt64(time.NowMs);
        return true;
    }

    /// <returns>Whether the lease is granted, or null if the copy's lock stayed taken.</returns>
    private static bool? TryGrant(CopyHost host, LeaseCall request, long nowMs, TimeSpan maxWait)
    {
        return host.Find(request.Shard) is { } hosted ? hosted.TryUse((request, nowMs), Grants, maxWait) : false;

        static bool Grants(ShardCopy copy, (LeaseCall Request, long NowMs) call) =>
            copy.Name.CopyId == call.Request.CopyId
            && copy.TryGrant(call.Request.Epoch, call.Request.RecordVersion, call.Request.LeaseMs, call.NowMs);
    }

    /// <remarks>Repeating a grant is harmless, because it only makes the copy wait longer before it takes over.</remarks>
    private bool TryGrantAll(ReadOnlySpan<byte> requests, PooledBuffer response, TimeSpan maxWait)
    {
        long nowMs = time.NowMs;
        SpanReader reader = new(requests);
        while (reader.Remaining > 0)
        {
            if (TryGrant(host, ControlFrames.ReadLease(ref reader), nowMs, maxWait) is not { } isGranted)
                return false;
            response.WriteByte(isGranted ? (byte)1 : (byte)0);
        }

        return true;
    }
}
