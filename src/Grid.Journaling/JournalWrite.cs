namespace Grid.Journaling;

/// <summary>An atomic change of a journal.</summary>
/// <param name="Before">The header on which the change is based, or null if the journal does not exist.</param>
/// <param name="After">The new header, in which at least one tag is new, or null to delete the journal.</param>
internal sealed record JournalWrite(JournalHeader? Before, JournalHeader? After)
{
    /// <summary>The segments to add.</summary>
    public byte[][] Segments { get; init; } = [];

    /// <summary>Whether the existing segments are removed first.</summary>
    public bool RemovesSegments { get; init; }

    /// <summary>Decides from a later header whether this write was applied.</summary>
    /// <param name="stored">The header at a time when this write can no longer take effect, or null if the journal does not exist.</param>
    /// <returns>Null if later writes have made that impossible to decide.</returns>
    public bool? WasApplied(JournalHeader? stored)
    {
        if (stored is null)
            return After is null ? true : null;
        if (After is null)
            return stored.ContentTag == Before?.ContentTag ? false : null;
        bool changesContent = After.ContentTag != Before?.ContentTag;
        bool changesProperties = After.PropertiesTag != Before?.PropertiesTag;
        if ((changesContent && stored.ContentTag == After.ContentTag) || (changesProperties && stored.PropertiesTag == After.PropertiesTag))
            return true;
        bool hasOldContent = changesContent && stored.ContentTag == Before?.ContentTag;
        bool hasOldProperties = changesProperties && stored.PropertiesTag == Before?.PropertiesTag;
        return hasOldContent || hasOldProperties ? false : null;
    }
}
