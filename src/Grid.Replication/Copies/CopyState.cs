namespace Grid.Replication.Copies;

/// <summary>The completeness of a copy.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum CopyState
{
    /// <summary>The copy holds no data. It cannot be adopted or be in the in-sync set.</summary>
    Empty = 0,

    /// <summary>The copy is loading a snapshot. It cannot be adopted or be in the in-sync set.</summary>
    Loading = 1,

    /// <summary>The copy holds all data up to its position.</summary>
    Complete = 2,
}
