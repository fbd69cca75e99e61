namespace Grid.Replication.Capacity;

/// <summary>A shard in a <see cref="CapacityLedger"/>. The ledger's lock guards it.</summary>
internal sealed class ShardAccount(int shard, long epoch, string owner)
{
    public int Shard => shard;

    public long Epoch => epoch;

    /// <summary>The silo of the shard's primary, or null if that has gone. The usage then stands until the next primary reports.</summary>
    public string? Owner { get; set; } = owner;

    /// <inheritdoc cref="ShardReport.Silos"/>
    public string[] Silos { get; set; } = [owner];

    public Dictionary<string, KeyspaceUsage> Keyspaces { get; } = [];

    /// <summary>Schedules a tick of the primary, or is null if that is on another silo. It is called under the ledger's lock.</summary>
    public Action? Wake { get; set; }
}
