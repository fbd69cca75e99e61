namespace Grid.Formats.Collections;

/// <summary>The type of an entry's value. The numbers are part of the stored and wire formats; never reuse one.</summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Naming", "CA1720", Justification = "String is the established name of the type.")]
public enum EntryType : byte
{
    /// <summary>A byte string or a counter.</summary>
    String = 0,

    /// <summary>A map from fields to values.</summary>
    Hash = 1,

    /// <summary>A sequence of values.</summary>
    List = 2,

    /// <summary>A set of unique members.</summary>
    Set = 3,

    /// <summary>A set of unique members, ordered by score.</summary>
    SortedSet = 4,

    /// <summary>An append-only log with consumer groups.</summary>
    Stream = 5,

    // 6 is ExpiringHashLayout.Type.
}
