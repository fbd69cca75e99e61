using System.Globalization;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Replication.Pairs;

namespace Grid.Node.FullSync;

/// <summary>
/// Sends one snapshot to its members, paced by the silo's rate limit and by the members. Each item is encoded once, regardless of the
/// cohort's size.
/// </summary>
/// <remarks>
/// <para>At most two pieces are in flight per member, because they use the primary's memory and delay writes on the same network path.
/// The next piece therefore waits for the slowest member. A member is dropped if it accepts nothing for the stall time, or if it keeps
/// others idle for longer than that and for more than half of the snapshot's duration. It then attaches again and gets a snapshot at its
/// own speed.</para>
/// <para>While nothing can be sent, members receive heartbeats so that they do not consider the primary dead.</para>
/// </remarks>
/// <param name="members">The receivers.</param>
/// <param name="items">Numbers the items.</param>
/// <param name="limiter">The silo's rate limiter.</param>
/// <param name="stallTime">How long a member may accept nothing before it is dropped.</param>
/// <param name="leftBehind">Called once for each dropped member, with the reason.</param>
/// <param name="time">The clock.</param>
internal sealed class CohortSender(
    IReadOnlyList<SyncMember> members, SnapshotItems items, SyncRateLimiter limiter, TimeSpan stallTime, Func<SyncMember, string, Task> leftBehind, TimeProvider time)
{
    /// <summary>The allowance for in-flight data other than pieces: announcements, heartbeats and per-item overhead.</summary>
    private const long SmallBytes = 4 << 10;

    private readonly List<SyncMember> _members = [.. members];
    private readonly TimeSpan _heartbeatPeriod = stallTime / 4;
    private readonly long _began = time.GetTimestamp();
    private int _retryPieceBytes = SnapshotPacer.MinPieceBytes;
    private TimeSpan _lastWait;

    /// <summary>
    /// Whether the last snapshot failed, perhaps because a whole chunk takes longer than the stall time on this link. The pieces then
    /// start small, and grow while they arrive quickly.
    /// </summary>
    public bool IsRetry { get; init; }

    /// <summary>How long a member may accept nothing while it keeps no other member idle, if that exceeds the stall time.</summary>
    public TimeSpan MaxPause { get; init; }

    /// <summary>The number of remaining members.</summary>
    public int Count
    {
        get
        {
            _members.RemoveAll(static member => member.HasLeft);
            return _members.Count;
        }
    }

    /// <summary>
    /// Sends a chunk, in several pieces if a member requires that, and takes over its reference. Waits until the piece before the last one
    /// has arrived.
    /// </summary>
    public async ValueTask SendAsync(PooledBuffer chunk, CancellationToken cancellation)
    {
        try
        {
            await limiter.WaitAsync((long)chunk.Length * Count, _heartbeatPeriod, SendHeartbeat, cancellation);
            int payload = chunk.Length - LinkItem.HeadLength;
            for (int sent = 0; sent < payload && Count > 0; cancellation.ThrowIfCancellationRequested())
            {
                // Divide the rest evenly, so that no tiny piece is left over.
                int left = payload - sent;
                int maxBytes = _members.Min(static member => member.NextPieceBytes());
                int pieces = 1 + ((left - 1) / (IsRetry ? Math.Min(maxBytes, _retryPieceBytes) : maxBytes));
                int bytes = left / pieces;
                SendToAll(bytes == payload ? items.Piece(chunk.Retain()) : items.CopiedPiece(chunk.Span.Slice(LinkItem.HeadLength + sent, bytes)));
                sent += bytes;
                long sentAt = time.GetTimestamp();
                await WhenHeldAtMostAsync(bytes + SmallBytes, cancellation);
                AdaptRetry(bytes, time.GetElapsedTime(sentAt));
            }
        }
        finally
        {
            chunk.Release();
        }
    }

    /// <summary>Sends the end marker and waits until it has arrived.</summary>
    public async ValueTask EndAsync(long entries, CancellationToken cancellation)
    {
        SendToAll(items.End(entries));
        await WhenHeldAtMostAsync(0, cancellation);
    }

    /// <summary>Sends a separate item to each member.</summary>
    public async ValueTask SendEachAsync(Func<SyncMember, PooledBuffer?> itemOf, CancellationToken cancellation)
    {
        foreach (SyncMember member in _members)
        {
            if (!member.HasLeft && itemOf(member) is { } item)
                member.Send(item);
        }

        await WhenHeldAtMostAsync(SmallBytes, cancellation);
    }

    /// <summary>Waits, without cancellation, for the next data to be produced, and sends heartbeats meanwhile.</summary>
    public async ValueTask<T> WhileProducingAsync<T>(ValueTask<T> making)
    {
        if (making.IsCompletedSuccessfully)
            return making.Result;
        Task<T> made = making.AsTask();
        while (!await EndsWithinAsync(made, _heartbeatPeriod, CancellationToken.None))
            SendHeartbeat();
        return await made;
    }

    private void AdaptRetry(int bytes, TimeSpan waited)
    {
        // Two pieces can arrive together, so one short wait does not show a fast link.
        TimeSpan forTwoPieces = _lastWait + waited;
        _lastWait = waited;
        if (forTwoPieces > stallTime / 2)
            _retryPieceBytes = Math.Max(SnapshotPacer.MinPieceBytes, bytes / 2);
        else if (forTwoPieces < stallTime / 4)
            _retryPieceBytes = Math.Max(_retryPieceBytes, 2 * bytes);
    }

    private void SendHeartbeat() => SendToAll(items.Heartbeat());

    private void SendToAll(PooledBuffer item)
    {
        foreach (SyncMember member in _members)
        {
            if (!member.HasLeft)
                member.Send(item.Retain());
        }

        item.Release();
    }

    /// <summary>Waits for all members concurrently and drops those that are too slow.</summary>
    private async ValueTask WhenHeldAtMostAsync(long bytes, CancellationToken cancellation)
    {
        List<(SyncMember Member, Task Room)>? late = null;
        foreach (SyncMember member in _members)
        {
            Task room = member.WhenHeldAtMostAsync(bytes);
            if (!room.IsCompletedSuccessfully)
                (late ??= []).Add((member, room));
        }

        if (late is null)
            return;
        long began = time.GetTimestamp();
        List<Task> idle = [.. _members.Except(late.Select(static one => one.Member)).Select(static member => member.WhenHeldAtMostAsync(0))];
        long? othersWaitSince = null;
        while (late.Count > 0)
        {
            IEnumerable<Task> news = late.Select(static one => one.Room);
            if (!await EndsWithinAsync(Task.WhenAny(othersWaitSince is null ? news.Concat(idle) : news), _heartbeatPeriod, cancellation))
                SendHeartbeat();
            long now = time.GetTimestamp();
            if (othersWaitSince is null && idle.Exists(static task => task.IsCompleted))
                othersWaitSince = now;
            foreach ((SyncMember member, Task room) in late.ToArray())
            {
                TimeSpan alone = othersWaitSince is { } since ? time.GetElapsedTime(since, now) : TimeSpan.Zero;
                string? problem = room.IsCompleted ? room.Exception?.InnerException?.Message : ProblemOf(member, time.GetElapsedTime(began, now), alone, now);
                if (problem is null && !room.IsCompleted)
                    continue;
                late.Remove((member, room));
                member.HeldUp += alone;
                if (problem is null)
                    idle.Add(member.WhenHeldAtMostAsync(0));
                else
                    await LeaveBehindAsync(member, problem);
            }
        }
    }

    private string? ProblemOf(SyncMember member, TimeSpan waited, TimeSpan alone, long now)
    {
        if (waited >= stallTime && (waited >= MaxPause || alone >= stallTime))
            return string.Create(CultureInfo.InvariantCulture, $"it accepted no snapshot data for {waited.TotalMilliseconds:0} ms");
        TimeSpan heldUp = member.HeldUp + alone;
        return heldUp >= stallTime && heldUp >= time.GetElapsedTime(_began, now) / 2
            ? string.Create(CultureInfo.InvariantCulture, $"it kept other members of the cohort idle for {heldUp.TotalMilliseconds:0} ms, more than half of the time")
            : null;
    }

    private async Task LeaveBehindAsync(SyncMember member, string problem)
    {
        _members.Remove(member);
        if (member.HasLeft)
            return;
        member.Leave();
        await leftBehind(member, problem);
    }

    private async ValueTask<bool> EndsWithinAsync(Task task, TimeSpan limit, CancellationToken cancellation)
    {
        await task.WaitAsync(limit, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        cancellation.ThrowIfCancellationRequested();
        return task.IsCompleted;
    }
}
