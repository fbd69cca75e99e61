using System.Net;

namespace Grid.Silo;

/// <content>Persistence settings.</content>
public sealed partial class GridOptions
{
    /// <summary>A silo's folder in <see cref="DataDirectory"/> is named by this prefix and its port.</summary>
    internal const string SiloFolderPrefix = "silo-";

    private int? _nodeLeftDelayMs;

    /// <summary>
    /// The directory for this silo's persistent data: its copies and, with <c>Embedded</c> clustering, the cluster metadata. Each silo uses
    /// a subdirectory named after its port. If empty, all data is kept in memory only.
    /// </summary>
    [Setting(FixedBecause = "it is read when the silo starts")]
    public string DataDirectory { get; set; } = "";

    /// <summary>
    /// With <see cref="DataDirectory"/>: the maximum time before a write is flushed, in milliseconds, which limits the loss in a power
    /// failure. Writes with <c>Durability.Persisted</c> are flushed immediately.
    /// </summary>
    [Setting(Least = 10, Most = 60_000)]
    public int FlushMs { get; set; } = 1000;

    /// <summary>
    /// How long to wait for a silo with a <see cref="DataDirectory"/> to return before its copies are replaced, in milliseconds. A silo
    /// that returns in time restores its copies from disk, so little data is transferred. A shard does not wait while it has fewer in-sync
    /// copies than <see cref="MinInSync"/> requires. 0 = do not wait, which the <c>Cache</c> profile selects.
    /// </summary>
    [Setting(Least = 0, Most = 86_400_000)]
    public int NodeLeftDelayMs
    {
        get => _nodeLeftDelayMs ?? (Profile == GridProfile.Cache ? 0 : 60_000);
        set => _nodeLeftDelayMs = value;
    }

    /// <summary>Whether <see cref="DataDirectory"/> is set and applies to this silo.</summary>
    internal bool UsesDataDirectory => HoldsData && DataDirectory.Length > 0;

    /// <summary>
    /// How far the disk may fall behind before it counts as failing, in milliseconds. Always longer than the flush interval.
    /// </summary>
    internal int DiskLagMsMax => Math.Max(10_000, 2 * FlushMs);

    /// <summary>
    /// Whether the data directory belongs to the first silo of a cluster that kept its metadata in that silo's memory. The cluster ended
    /// with that process, so the silo may resume from its own copies without an operator.
    /// </summary>
    internal bool ResumesWithoutMetadata { get; set; }

    /// <summary>
    /// Returns a path in the silo's subdirectory of <see cref="DataDirectory"/>. The subdirectory is named after the port, so silos on one
    /// machine can share the setting.
    /// </summary>
    /// <param name="silo">The silo's endpoint.</param>
    /// <param name="kind">The name within the subdirectory.</param>
    /// <returns>Null unless the silo uses a data directory.</returns>
    internal string? FolderOf(IPEndPoint silo, string kind) => UsesDataDirectory ? Path.Combine(FolderOfPort(silo.Port), kind) : null;

    /// <summary>Returns the full path of the subdirectory of <see cref="DataDirectory"/> for a silo port.</summary>
    internal string FolderOfPort(int port) => Path.GetFullPath(Path.Combine(DataDirectory, $"{SiloFolderPrefix}{port}"));
}
