using System.Globalization;
using System.Text.RegularExpressions;
using Grid.Formats.Snapshots;
using Grid.Server.Backups.Stores;

namespace Grid.Server.Backups;

/// <summary>The names of backup files. Other files in the directory are never touched.</summary>
internal static partial class BackupNames
{
    public const string ManifestPrefix = "backup-";
    public const string DataPrefix = "shard-";
    public const string SegmentPrefix = "log-";

    /// <summary>Precedes the name of a corrupt file in the name of the file that records this.</summary>
    public const string CorruptPrefix = "corrupt-";

    public static string Claim(int number) => string.Create(CultureInfo.InvariantCulture, $"backup-{number:D6}.claim");

    public static string Segment(long number) => string.Create(CultureInfo.InvariantCulture, $"log-{number:D12}.segment");

    public static string Manifest(int number) => string.Create(CultureInfo.InvariantCulture, $"backup-{number:D6}.json");

    /// <summary>Returns the name of the file that backup <paramref name="number"/> writes for a shard.</summary>
    public static string Data(int shard, int number, BackupFileKind kind, SnapshotCodec codec) =>
        string.Create(CultureInfo.InvariantCulture, $"shard-{shard:D4}-{number:D6}.{(kind == BackupFileKind.Mutations ? "mutations" : codec == SnapshotCodec.None ? "rdb" : "vcs")}");

    /// <summary>Returns the backup number in a manifest file name, or null if the name is not that of a manifest.</summary>
    public static int? NumberOf(string name) => (int?)NumberIn(ManifestName().Match(name));

    public static int? ClaimOf(string name) => (int?)NumberIn(ClaimName().Match(name));

    public static long? SegmentOf(string name) => NumberIn(SegmentName().Match(name));

    /// <summary>Returns the number of the backup that wrote a data file or a manifest, finished or not; null for other names.</summary>
    public static int? WriterOf(string name)
    {
        string final = name.EndsWith(FolderStore.TemporarySuffix, StringComparison.Ordinal)
            ? name[..^FolderStore.TemporarySuffix.Length]
            : name;
        return NumberOf(final) ?? (int?)NumberIn(DataName().Match(final));
    }

    public static bool IsData(string name) => DataName().IsMatch(name);

    /// <summary>Returns whether the name is that of an unfinished backup file.</summary>
    public static bool IsTemporary(string name) =>
        name.EndsWith(FolderStore.TemporarySuffix, StringComparison.Ordinal) && WriterOf(name) is not null;

    private static long? NumberIn(Match match) =>
        match.Success ? long.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture) : null;

    [GeneratedRegex(@"\Abackup-([0-9]{6,9})\.claim\z")]
    private static partial Regex ClaimName();

    [GeneratedRegex(@"\Alog-([0-9]{12})\.segment\z")]
    private static partial Regex SegmentName();

    [GeneratedRegex(@"\Abackup-([0-9]{6,9})\.json\z")]
    private static partial Regex ManifestName();

    [GeneratedRegex(@"\Ashard-[0-9]{4,9}-([0-9]{6,9})\.(?:rdb|vcs|mutations)\z")]
    private static partial Regex DataName();
}
