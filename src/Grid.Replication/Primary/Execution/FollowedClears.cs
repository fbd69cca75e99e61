namespace Grid.Replication.Primary.Execution;

/// <summary>Logs the clears that a link's call asks for. They precede the call's own mutation, which has the link's new position.</summary>
internal static class FollowedClears
{
    /// <returns>False if it has written a rejection.</returns>
    public static bool TryApply(
        ref BatchRun run, PrimaryTerm term, KeyspaceTable keyspaces, EntryWriter entries, MemoryLimits limits, List<string> names)
    {
        if (names.Find(term.Locks.Needs) is { } locked)
        {
            run.AnswerOverloaded($"a transaction has locked keys of keyspace '{locked}': retry later");
            return false;
        }

        foreach (string name in names)
        {
            if (keyspaces.Find(name) is not { Data.Entries: > 0 } keyspace)
                continue;
            if (run.IsRefused(entries.AppendClear(keyspace, origin: default, out _)))
                return false;
            limits.NoteChanged(keyspace, run.Now);
        }

        return true;
    }
}
