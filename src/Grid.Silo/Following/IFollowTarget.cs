using Grid.Following.Links;
using Grid.Node.Snapshots;
using Grid.Silo.Keyspaces;

namespace Grid.Silo.Following;

/// <summary>This cluster, as one run of a link sees it, with the whole stored link. Thread-safe.</summary>
internal interface IFollowTarget : ILinkTarget
{
    /// <summary>The link, with this run's changes.</summary>
    new FollowLink Link { get; }

    ILink ILinkTarget.Link => Link;

    void ILinkTarget.NoteLoading() => TieringPause.OfProcess.Extend();
}
