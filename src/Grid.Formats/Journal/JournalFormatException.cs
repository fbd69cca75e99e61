namespace Grid.Formats.Journal;

/// <summary>Thrown when a file is not a journal segment, is corrupt, or was written by a later release.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class JournalFormatException : PayloadException
{
    /// <summary>Creates the exception for a fault at byte <paramref name="offset"/> of the file.</summary>
    public JournalFormatException(PayloadFault fault, string detail, long offset)
        : base(fault, $"Journal error at byte {offset}: {detail} ({fault}).", offset)
    {
    }
}
