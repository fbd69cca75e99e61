namespace Grid.Formats.Vcs;

/// <summary>The content type of a VCS payload (envelope byte 6).</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum VcsStreamKind : byte
{
    /// <summary>A snapshot: an RDB file.</summary>
    Snapshot = 1,

    /// <summary>A stream of replication commands.</summary>
    Commands = 2,
}
