using System.Globalization;
using System.Net;
using Grid.Formats.Journal;
using Grid.Node.Disks;

namespace Grid.Silo.Metadata;

/// <summary>A folder <c>silo-PORT</c> in the data directory that holds this cluster's data under another port and that no process uses.</summary>
/// <remarks>
/// Either this silo's port was changed, or the folder belongs to a stopped silo that shares the data directory. Nothing on disk tells the
/// two apart, so the folder is reported and never adopted.
/// </remarks>
/// <param name="Folder">Its full path.</param>
/// <param name="Port">The silo port in its name.</param>
internal sealed record UnusedSiloFolder(string Folder, int Port)
{
    /// <summary>Finds those that this silo's own folder does not account for: it is new, or belongs to a cluster bootstrapped separately.</summary>
    /// <param name="options">The silo's options.</param>
    /// <param name="silo">The silo's endpoint.</param>
    /// <param name="clusterId">Folders of clusters with another id are ignored.</param>
    /// <param name="own">The mark in the silo's own folder.</param>
    public static UnusedSiloFolder[] Find(GridOptions options, IPEndPoint silo, string clusterId, ClusterMark own)
    {
        if (!options.UsesDataDirectory || !Directory.Exists(options.DataDirectory))
            return [];
        return [.. Directory.EnumerateDirectories(options.DataDirectory, GridOptions.SiloFolderPrefix + "*", new EnumerationOptions())
            .Select(static folder => new UnusedSiloFolder(Path.GetFullPath(folder), PortOf(folder)))
            .Where(found => found.Port > 0 && found.Port != silo.Port && found.IsUnused(options, clusterId, own))
            .OrderBy(static found => found.Port)];
    }

    /// <summary>Tells the operator what was found and how to get its data back.</summary>
    /// <param name="ownFolder">The folder that this silo uses instead.</param>
    public string Describe(string ownFolder) => string.Create(
        CultureInfo.InvariantCulture,
        $"{Folder} holds data of this cluster that no silo uses, and this silo keeps its data in {ownFolder}. If the silo port was " +
        $"changed, set Silo:SiloPort back to {Port}, or stop the silo, move {ownFolder} away and rename the old folder to it.");

    /// <summary>Returns the port in the name of a folder that starts with <c>silo-</c>, or 0 if there is none.</summary>
    public static int PortOf(string folder) =>
        ushort.TryParse(Path.GetFileName(folder)[GridOptions.SiloFolderPrefix.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out ushort port)
            ? port
            : 0;

    private static string ClusterIdOf(FileFolder copies, string segment)
    {
        using Stream file = copies.OpenRead(segment);
        byte[] header = new byte[SegmentHeader.BytesMax];
        int length = file.ReadAtLeast(header, header.Length, throwOnEndOfStream: false);
        return SegmentHeader.Read(header.AsSpan(0, length), out _).Cluster;
    }

    private bool IsUnused(GridOptions options, string clusterId, ClusterMark own)
    {
        IPEndPoint silo = new(IPAddress.Any, Port);
        try
        {
            string founding = new ClusterMark(options, SiloAddress.New(silo, 0)).Founding;
            if (founding.Length == 0 || founding == own.Founding)
                return false;
            using FileFolder copies = FileFolder.OpenToRead(options.FolderOf(silo, "copies")!);
            string? segment = copies.List().FirstOrDefault(static name => name.EndsWith(".gridlog", StringComparison.Ordinal));
            return segment is null || ClusterIdOf(copies, segment) == clusterId;
        }
        catch (Exception corrupt) when (corrupt is JournalFormatException or OrleansConfigurationException)
        {
            // Corrupt or written by a later release: it may well be this cluster's.
            return true;
        }
        catch (Exception foreign) when (foreign is IOException or UnauthorizedAccessException)
        {
            // A running silo has locked it, or it belongs to another user.
            return false;
        }
    }
}
