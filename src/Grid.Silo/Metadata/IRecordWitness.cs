using Grid.Replication.Records;

namespace Grid.Silo.Metadata;

/// <summary>Decides whether this silo may restore a shard record that the store has lost.</summary>
internal interface IRecordWitness
{
    /// <summary>
    /// Returns whether the primary named in <paramref name="record"/> is on this silo, in the record's epoch, and recognized by the other
    /// silos. Its record is then the newest, because only the primary may change it.
    /// </summary>
    bool Confirms(ShardRecord record);

    /// <summary>Collects the evidence for <see cref="Confirms"/>.</summary>
    Task PrepareAsync() => Task.CompletedTask;
}
