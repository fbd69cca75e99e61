using Grid.Client.Contracts.Operator;
using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;

namespace Grid.Silo.Snapshots;

/// <summary>A committed position up to which a copy's log is read.</summary>
/// <param name="Hosted">The copy.</param>
/// <param name="Copy">The data that it had when <paramref name="Committed"/> was read.</param>
/// <param name="Committed">The position, which a primary has issued under its lease.</param>
internal sealed record LogHead(HostedCopy Hosted, ShardCopy Copy, BackupCursor Committed)
{
    /// <summary>Returns the head for a position of the shard's primary, or null unless another copy has that position too.</summary>
    /// <remarks>Copies that share a position have the same mutations up to it.</remarks>
    public static LogHead? Find(HostedCopy? hosted, BackupCursor position) => hosted?.Use(copy =>
    {
        bool isUsable = !hosted.IsFreed && copy.State == CopyState.Complete && position.Offset <= copy.Log.EndOffset;
        return isUsable && copy.PositionAt(position.Offset).Epoch == position.Epoch ? new LogHead(hosted, copy, position) : null;
    });

    /// <summary>Returns the head at the committed offset, or null unless the copy is a primary that holds its lease.</summary>
    public static LogHead? OfPrimary(HostedCopy hosted, TimeProvider time) => hosted.Use(copy =>
    {
        if (hosted.IsFreed || hosted.Primary is not { IsDown: false, OwnsCopy: true } primary || !primary.HoldsLease(time.Now))
            return null;

        // Until its barrier is committed, a primary's committed offset can be lower than its predecessor's.
        LogPosition at = copy.IssuePosition(primary.Committed);
        return at.Epoch == primary.Epoch ? new LogHead(hosted, copy, new BackupCursor(primary.Record.Mark, at.Epoch, at.Offset)) : null;
    });

    /// <summary>Moves the head back to a cut, unless that is of another history or the reader has already passed it.</summary>
    public LogHead LimitTo(BackupCursor[]? cut, BackupCursor?[] cursors)
    {
        if (cut?.ElementAtOrDefault(Copy.Shard) is not { } end || end.Mark != Committed.Mark || end.Offset > Committed.Offset)
            return this;
        return cursors.ElementAtOrDefault(Copy.Shard)?.Offset > end.Offset ? this : Find(Hosted, end) ?? this;
    }
}
