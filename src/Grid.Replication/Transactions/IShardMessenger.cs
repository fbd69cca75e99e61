namespace Grid.Replication.Transactions;

/// <summary>Carries messages between the primaries of a transaction.</summary>
internal interface IShardMessenger
{
    /// <summary>
    /// Copies a message and later passes it to a primary of a shard. It may be lost, repeated or reordered, and may reach a deposed primary.
    /// The caller holds its copy's lock, so this method must not block or call any primary.
    /// </summary>
    void Send(int shard, ReadOnlySpan<byte> message);
}
