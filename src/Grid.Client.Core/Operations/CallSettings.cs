using Grid.Formats.Operations;

namespace Grid.Client.Operations;

/// <summary>The effective settings of a call, with defaults applied.</summary>
/// <param name="Durability">The durability of writes.</param>
/// <param name="ReadMode">The consistency of reads.</param>
/// <param name="TimeoutMs">The call's timeout.</param>
/// <param name="MaxStalenessMs">The maximum staleness of a local read.</param>
internal readonly record struct CallSettings(Durability Durability, ReadMode ReadMode, int TimeoutMs, int MaxStalenessMs)
{
    /// <summary>The number of keys from which a write can take longer than a timeout that was chosen for single calls.</summary>
    public const int MinBulkKeys = 100;

    /// <summary>Whether the call is a bulk write, whose timeout restarts whenever a shard makes progress with it.</summary>
    public bool IsBulk { get; init; }

    /// <summary>The settings for a request to the primary. A local read that no local copy can serve becomes linearizable.</summary>
    public CallSettings ForPrimary => ReadMode == ReadMode.Local ? this with { ReadMode = ReadMode.Linearizable } : this;

    /// <summary>Returns whether operations with these settings and with <paramref name="other"/> can share a batch.</summary>
    public bool SharesBatchWith(in CallSettings other) =>
        Durability == other.Durability && ReadMode == other.ReadMode && IsBulk == other.IsBulk;

    /// <summary>The wire value of the durability.</summary>
    public WriteDurability WireDurability => Durability switch
    {
        Durability.Primary => WriteDurability.Primary,
        Durability.Persisted => WriteDurability.Persisted,
        _ => WriteDurability.Replicated,
    };

    /// <summary>Whether reads can be served without a lease.</summary>
    public bool Committed => ReadMode == ReadMode.Primary;
}
