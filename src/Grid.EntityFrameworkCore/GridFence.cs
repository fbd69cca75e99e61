namespace Grid.EntityFrameworkCore;

/// <summary>A row of the fence table: the latest batch that the database has accepted from one shard of a keyspace.</summary>
/// <remarks>Only Grid should change these rows. The type is public so that compiled models can refer to it.</remarks>
public sealed class GridFence
{
    /// <summary>Gets or sets the keyspace.</summary>
    public required string Keyspace { get; set; }

    /// <summary>Gets or sets the shard.</summary>
    public int Shard { get; set; }

    /// <summary>Gets or sets the epoch of the primary that sent the batch.</summary>
    public long Epoch { get; set; }

    /// <summary>Gets or sets the batch's number within the epoch.</summary>
    public long Batch { get; set; }
}
