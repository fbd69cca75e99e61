using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <summary>
/// A checkpoint: a file with a copy's data at one offset, in the format of a full sync. The file name encodes its identity.
/// </summary>
/// <param name="Shard">The shard.</param>
/// <param name="CopyId">The copy that the checkpoint belongs to.</param>
/// <param name="Offset">The offset of the last included mutation.</param>
/// <param name="Tag">A random number that makes the name unique.</param>
/// <param name="Packed">True for a VCS frame, false for a plain RDB file.</param>
/// <param name="Bytes">The file length.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record BaseFile(int Shard, Guid CopyId, long Offset, long Tag, bool Packed, long Bytes)
{
    private const string Prefix = "base-";

    /// <summary>The file name.</summary>
    public string Name => string.Create(CultureInfo.InvariantCulture, $"{Prefix}{Shard}-{CopyId:N}-{Offset}-{Tag:x16}.{(Packed ? "vcs" : "rdb")}");

    internal BaseKind Kind => Packed ? BaseKind.Packed : BaseKind.Plain;

    /// <summary>Tries to parse the file name of a checkpoint.</summary>
    public static bool TryParse(string name, [NotNullWhen(true)] out BaseFile? file)
    {
        file = null;
        string[] parts = name.StartsWith(Prefix, StringComparison.Ordinal) ? name[Prefix.Length..].Split('-', '.') : [];
        if (parts is [string shard, string copy, string offset, string tag, "rdb" or "vcs"]
            && int.TryParse(shard, NumberStyles.None, CultureInfo.InvariantCulture, out int number)
            && Guid.TryParseExact(copy, "N", out Guid id)
            && long.TryParse(offset, NumberStyles.None, CultureInfo.InvariantCulture, out long last)
            && long.TryParse(tag, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out long random))
            file = new BaseFile(number, id, last, random, parts[4] == "vcs", 0);
        return file is not null && file.Name == name;
    }
}
