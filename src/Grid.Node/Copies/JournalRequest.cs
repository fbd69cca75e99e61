namespace Grid.Node.Copies;

/// <summary>What a copy's owner needs from the journal.</summary>
[Flags]
internal enum JournalRequest
{
    None = 0,

    /// <summary>The operating system must have the copy's current log.</summary>
    Append = 1,

    /// <summary>The disk must have it.</summary>
    Flush = 2,
}
