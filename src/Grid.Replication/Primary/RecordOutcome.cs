namespace Grid.Replication.Primary;

/// <summary>The outcome of a shard record write.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum RecordOutcome
{
    /// <summary>The proposed record was stored.</summary>
    Written,

    /// <summary>Another writer changed the record, so the proposed record will never be stored.</summary>
    Conflict,
}
