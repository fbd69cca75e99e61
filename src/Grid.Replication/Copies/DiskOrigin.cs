namespace Grid.Replication.Copies;

/// <summary>Describes how a copy was restored from its silo's disk.</summary>
/// <param name="CopyId">
/// The copy's id on disk. An intact copy keeps it. A flawed copy gets a new id, so that it is not mistaken for the copy in the shard
/// record.
/// </param>
/// <param name="Flaw">
/// The reason why the copy is incomplete, or null if it has everything that reached the disk. A flawed copy holds the data before the flaw.
/// It can resync from there or be used for an accepted loss.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record DiskOrigin(Guid CopyId, string? Flaw = null)
{
    /// <summary>Whether the copy is intact, so it can take over once all in-memory copies are gone.</summary>
    public bool IsWhole => Flaw is null;
}
