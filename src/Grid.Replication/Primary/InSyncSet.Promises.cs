using System.Collections.Immutable;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// Keeps the promises of <see cref="DiskGate"/> while the record changes: every record that lists a disk lists one with all acknowledged
/// writes, and one that has flushed everything on which another shard depends. See src/docs/internals/crashes.md.
/// </content>
internal sealed partial class InSyncSet
{
    /// <summary>How long a healthy member stays in the set because no other disk has its writes.</summary>
    private const int MaxStayMs = 60_000;

    private long _promisedWritten;
    private long _promisedFlushed;
    private long? _postponedSinceMs;

    /// <summary>Whether the current and the proposed record both list the primary's disk.</summary>
    public bool IsOwnCopyListed { get; private set; }

    /// <summary>Whether the primary or a required replica may have a disk that works.</summary>
    public bool HasWorkingDisk => MayHaveDisk(_own) || Array.Exists(Required, MayHaveDisk);

    /// <summary>The offset that the copies must flush so that the record can change as desired, or 0.</summary>
    public long NeededForRecord { get; private set; }

    /// <summary>Assumes that earlier terms have made every promise about the log up to the barrier.</summary>
    public void InheritPromises(long barrier)
    {
        Promised = barrier;
        _promisedWritten = barrier;
        _promisedFlushed = barrier;
    }

    /// <summary>Returns the highest offset that a listed copy has at a level, whichever record is stored, or -1 if none is listed.</summary>
    public long OnListedDisk(DiskLevel level) =>
        Math.Min(Furthest(Record.OnDisk.AsSpan(), level), Proposed is null ? long.MaxValue : Furthest(Proposed.OnDisk.AsSpan(), level));

    /// <summary>Returns the highest offset that the primary or a required replica has at a level.</summary>
    public long OnAnyDisk(DiskLevel level) => Math.Max(OffsetOf(_own, level), Furthest(Required, level));

    /// <summary>Returns whether every recovery will find an offset at a level. If so, later records keep that true.</summary>
    public bool TryPromise(DiskLevel level, long offset)
    {
        if (!(IsOwnCopyListed && OffsetOf(_own, level) >= offset) && OnListedDisk(level) < offset)
            return false;
        ref long promised = ref level == DiskLevel.Written ? ref _promisedWritten : ref _promisedFlushed;
        promised = Math.Max(promised, offset);
        return true;
    }

    /// <summary>Sets the disks that the next record lists, or returns null if the change must wait for a flush.</summary>
    private ShardRecord? WithDisks(ShardRecord next, Instant now)
    {
        ImmutableArray<CopyName> listed = [.. next.InSync.Where(copy => IsKeptOnDisk(copy, now))];
        NeededForRecord = 0;
        if (!KeepsPromises(listed))
        {
            // A disk that has failed or is slow still has what it had. Without it, a recovery would need an operator.
            listed = [.. next.InSync.Where(copy => listed.Contains(copy) || Record.OnDisk.Contains(copy))];
            if (OwnCopy is { HasDataDirectory: true } || !Record.OnDisk.IsEmpty)
                NeededForRecord = Math.Max(_promisedWritten, _promisedFlushed);
        }

        bool isSafe = KeepsPromises(listed);
        if (!isSafe && next.InSync.Any(MayHaveDisk) && MayPostpone(next, now))
            return null;
        _postponedSinceMs = null;
        return next with { OnDisk = isSafe ? listed : [] };
    }

    private bool KeepsPromises(ImmutableArray<CopyName> listed)
    {
        if (!Record.OnDisk.IsEmpty && Record.OnDisk.All(listed.Contains))
            return true;
        return Furthest(listed.AsSpan(), DiskLevel.Written) >= _promisedWritten
            && Furthest(listed.AsSpan(), DiskLevel.Flushed) >= _promisedFlushed;
    }

    /// <summary>Returns whether the removal of a listed member can wait any longer. One that is not healthy blocks all commits.</summary>
    private bool MayPostpone(ShardRecord next, Instant now)
    {
        CopyName[] leaving = [.. Record.OnDisk.Except(next.InSync)];
        if (leaving.Length == 0)
            return false;
        _postponedSinceMs ??= now.MonotonicMs;
        int maxMs = Array.TrueForAll(leaving, member => IsWell(member, now)) ? MaxStayMs : Options.ReplicaTimeoutMs;
        return now.MonotonicMs - _postponedSinceMs < maxMs;
    }

    private long Furthest(ReadOnlySpan<CopyName> copies, DiskLevel level)
    {
        long furthest = PrimaryLink.NoDisk;
        foreach (CopyName copy in copies)
            furthest = Math.Max(furthest, OffsetOf(copy, level));
        return furthest;
    }

    /// <summary>A replica reports only what it has flushed.</summary>
    private long OffsetOf(CopyName copy, DiskLevel level)
    {
        if (copy != _own)
            return DiskOf(copy);
        return (level == DiskLevel.Written ? OwnCopy?.Written : OwnCopy?.Persisted) ?? PrimaryLink.NoDisk;
    }

    private bool MayHaveDisk(CopyName copy) =>
        copy == _own ? OwnCopy is { Persisted: >= 0 } : LinkOf(copy) is not { Phase: LinkPhase.Online, Persisted: PrimaryLink.NoDisk };
}
