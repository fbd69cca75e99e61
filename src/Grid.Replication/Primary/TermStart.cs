using Grid.Formats.Mutations;
using Grid.Replication.Copies;

namespace Grid.Replication.Primary;

/// <summary>The changes that turn an adopted copy into the primary's copy of a new term.</summary>
internal static class TermStart
{
    /// <summary>Applies the copy's tail, which stays uncommitted, and marks the copy with the term's epoch and lineage.</summary>
    public static void AdoptCopy(PrimaryTerm term)
    {
        ShardCopy copy = term.Copy;
        term.Committed = Math.Min(copy.CommittedSeen, term.LogEnd);

        // Stop local reads before uncommitted data becomes visible.
        copy.FreshAtMs = long.MinValue;
        try
        {
            copy.ApplyUpTo(term.LogEnd);
        }
        finally
        {
            // Also when applying runs out of memory: the copy may then become a replica, and its tail is still uncommitted.
            copy.CommittedSeen = term.Committed;
        }

        // This copy does not know which positions earlier primaries gave out.
        if (term.LogEnd > 0)
            copy.Log.Readers.NotePosition(term.LogEnd);
        copy.Observe(term.Epoch, term.InSync.Record.Version);
        copy.Lineage = term.InSync.Record.Lineage;
    }

    /// <summary>Appends the term's first mutation, and begins its epoch in the copy's history.</summary>
    public static void AppendBarrier(PrimaryTerm term)
    {
        MakeRoomForBarrier(term);
        term.EpochStart = term.Append(Mutation.WriteBarrier(term.Copy.Log.Reserve(term.Epoch, 1)));
        term.InSync.InheritPromises(term.EpochStart);
        term.Copy.History.Begin(term.Epoch, term.EpochStart);
    }

    /// <summary>
    /// Drops the backlog if the barrier does not fit. No term can begin without a barrier, and this may be the only usable copy.
    /// </summary>
    private static void MakeRoomForBarrier(PrimaryTerm term)
    {
        term.Copy.History.Reserve();
        if (!term.TryReserve(1, out _))
            term.Copy.Log.DropBefore(term.Committed + 1, bytesKept: 0);
    }
}
