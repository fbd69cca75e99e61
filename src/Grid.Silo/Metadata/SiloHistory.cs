using System.Net;
using Grid.Node.Files;

namespace Grid.Silo.Metadata;

/// <summary>Whether a silo's cluster has ever had another silo, whose copies could be newer than its own.</summary>
internal enum PeerHistory
{
    /// <summary>Nothing was recorded, as in a folder from before version 0.8.0.</summary>
    Unknown,
    AlwaysAlone,
    HadPeers,
}

/// <summary>Stores the <see cref="PeerHistory"/> of a silo as the name of an empty file in its folder.</summary>
/// <param name="options">The silo's options, which have a data directory.</param>
/// <param name="silo">The silo's endpoint.</param>
internal sealed class SiloHistory(GridOptions options, IPEndPoint silo)
{
    private readonly string _alone = options.FolderOf(silo, "alone")!;
    private readonly string _joined = options.FolderOf(silo, "joined")!;

    private string Folder => Path.GetDirectoryName(_joined)!;

    /// <summary>Also considers the other folders of the data directory, because earlier versions record nothing.</summary>
    public PeerHistory Read() => File.Exists(_joined) || HasSiblingOfSameCluster() ? PeerHistory.HadPeers
        : File.Exists(_alone) ? PeerHistory.AlwaysAlone
        : PeerHistory.Unknown;

    /// <summary>Begins the history of a folder that belongs to no cluster yet.</summary>
    public void RecordStart()
    {
        if (FoundingAt(silo.Port).Length == 0 && !File.Exists(_joined))
            Create(_alone);
    }

    /// <summary>Records that another silo is a member. The record survives a power loss once this returns.</summary>
    public void RecordPeer()
    {
        if (File.Exists(_alone))
        {
            // Unlike a new file, this needs no space on the disk.
            File.Move(_alone, _joined, overwrite: true);
            DiskFlush.FlushDirectory(Folder);
        }
        else if (!File.Exists(_joined))
        {
            Create(_joined);
        }
    }

    private void Create(string file)
    {
        DiskFlush.CreateDirectory(Folder);
        PrivateFiles.Open(file, FileMode.OpenOrCreate, FileAccess.Write, FileShare.None).Dispose();
        DiskFlush.FlushDirectory(Folder);
    }

    private bool HasSiblingOfSameCluster()
    {
        try
        {
            string own = FoundingAt(silo.Port);
            return Directory.EnumerateDirectories(options.DataDirectory, GridOptions.SiloFolderPrefix + "*")
                .Select(UnusedSiloFolder.PortOf)
                .Any(port => port > 0 && port != silo.Port && FoundingAt(port) == own);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException or OrleansConfigurationException)
        {
            // Leave the decision to the operator.
            return true;
        }
    }

    private string FoundingAt(int port) => new ClusterMark(options, SiloAddress.New(silo.Address, port, 0)).Founding;
}
