using Grid.Commands.Transactions;
using Grid.Replication.Capacity;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>
/// The growth of a pinned transaction in the keyspaces that have a limit. It counts as used, because nothing rejects the changes later.
/// </summary>
internal sealed class ReservedGrowth(MemoryLimits limits, Instant createdAt)
{
    private readonly List<(PrimaryKeyspace Keyspace, Amount Growth)> _parts = [];

    /// <returns>Null if none of the keyspaces has a limit.</returns>
    public static ReservedGrowth? Create(MemoryLimits limits, List<PrimaryKeyspace> written, Transaction transaction, Instant now)
    {
        ReservedGrowth? reservation = null;
        foreach (PrimaryKeyspace keyspace in written)
        {
            if (!keyspace.IsLimited)
                continue;
            (long bytes, int entries) = transaction.GrowthOf(keyspace.Data.Name);
            Amount growth = Amount.Max(new Amount(entries, bytes), default);
            keyspace.Reserved += growth;
            (reservation ??= new ReservedGrowth(limits, now))._parts.Add((keyspace, growth));
        }

        return reservation;
    }

    /// <summary>Ends the reservation after the changes were applied or dropped.</summary>
    public void End()
    {
        foreach ((PrimaryKeyspace keyspace, Amount growth) in _parts)
        {
            keyspace.Reserved -= growth;
            limits.NoteChanged(keyspace, createdAt);
        }
    }
}
