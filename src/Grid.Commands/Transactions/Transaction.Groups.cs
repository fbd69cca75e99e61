namespace Grid.Commands.Transactions;

/// <content>Unrelated calls that share the transaction.</content>
internal sealed partial class Transaction
{
    /// <summary>The guard of the running evaluation, or null unless it is that of a group.</summary>
    public GroupGuard? Group { get; private set; }

    /// <summary>The number of keys that were created and deleted again. No subscriber or watcher would learn of those writes.</summary>
    public int TransientKeys => CountTransient(Entries) + CountTransient(_remoteEntries);

    /// <summary>Guards the rest of the evaluation.</summary>
    public GroupGuard BeginGroup()
    {
        Group = new GroupGuard();
        Remote?.Group = Group;
        return Group;
    }

    /// <summary>Drops all changes and the keys of other shards, so that the group fails without another fetch.</summary>
    public void AbandonGroup()
    {
        Rollback();
        EndRemote();
    }

    private static int CountTransient(List<Entry> entries)
    {
        int count = 0;
        foreach (Entry entry in entries)
            count += entry.IsWritten && !entry.IsChanged ? 1 : 0;
        return count;
    }
}
