namespace Grid.Commands.Transactions;

/// <summary>A request to make later writers of a key wait.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="KeyHash">The hash of the key.</param>
/// <param name="Owner">Identifies the interactive transaction.</param>
/// <param name="StartedMs">Its age in the key's queue.</param>
/// <param name="DurationMs">How long all of its keys on the shard stay reserved, or 0 to release them.</param>
internal sealed record KeyReservation(string Keyspace, ulong KeyHash, long Owner, long StartedMs, int DurationMs);

/// <content>The support for a client's interactive transactions: writes that are only tried, and priority over other calls.</content>
internal sealed partial class Transaction
{
    /// <summary>The reservation that the call has asked for, or null. The owner of the transaction makes it.</summary>
    public KeyReservation? Reservation { get; set; }

    /// <summary>The time from which the call counts as waiting for its keys, or null if that is now.</summary>
    public long? PriorityMs { get; set; }

    /// <summary>The time on the clock of <see cref="PriorityMs"/> and of stored expiries.</summary>
    public long ClockMs => _clockMs;

    /// <summary>The entries that the call has opened on any shard.</summary>
    public IEnumerable<Entry> AllEntries => Entries.Concat(_remoteEntries);

    /// <summary>The keyspaces of <see cref="AllEntries"/>.</summary>
    public IEnumerable<string> Keyspaces => AllEntries.Select(static entry => entry.Keyspace).Distinct();

    /// <summary>Lets a read-only call write until <see cref="EndTrial"/>.</summary>
    /// <exception cref="CommandException">The call is not read-only, so the trial would drop its other writes.</exception>
    public void BeginTrial()
    {
        if (!IsReadOnly)
            throw new CommandException("ERR a trial must be a read-only call of its own");
        IsReadOnly = false;
    }

    /// <summary>Drops the writes of a trial.</summary>
    public void EndTrial()
    {
        Rollback();
        IsReadOnly = true;
    }
}
