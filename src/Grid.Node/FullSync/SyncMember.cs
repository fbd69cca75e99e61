using Grid.Formats.Buffers;
using Grid.Replication.Primary;

namespace Grid.Node.FullSync;

/// <summary>The sender's view of a cohort member: its stream and whether it is still attached.</summary>
/// <param name="identity">The member's identity.</param>
/// <param name="send">Sends an item and completes when the stream has capacity.</param>
/// <param name="whenHeldAtMost">Completes when at most the given number of the stream's currently queued bytes are unacknowledged.</param>
/// <param name="pieceBytes">Returns the maximum payload of the next piece.</param>
internal sealed class SyncMember(
    SnapshotMember identity, Func<PooledBuffer, Task> send, Func<long, Task> whenHeldAtMost, Func<int> pieceBytes)
{
    private volatile bool _hasLeft;
    private Task _sending = Task.CompletedTask;

    public SnapshotMember Identity { get; } = identity;

    /// <summary>Whether the member's link has ended. Set from any thread.</summary>
    public bool HasLeft => _hasLeft;

    /// <summary>The total time for which this member has kept others idle.</summary>
    public TimeSpan HeldUp { get; set; }

    public void Leave() => _hasLeft = true;

    /// <summary>Returns the maximum payload of the next piece. It is smaller than a chunk while writes would wait behind one.</summary>
    public int NextPieceBytes() => pieceBytes();

    /// <summary>Sends an item and takes over its reference.</summary>
    public void Send(PooledBuffer item) => _sending = send(item);

    /// <summary>Completes when at most the given number of the bytes sent so far are in flight. Faults if the stream failed.</summary>
    public async Task WhenHeldAtMostAsync(long bytes)
    {
        if (!_sending.IsCompletedSuccessfully)
            await _sending;
        await whenHeldAtMost(bytes);
    }
}
