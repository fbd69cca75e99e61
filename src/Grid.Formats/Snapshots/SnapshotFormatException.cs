namespace Grid.Formats.Snapshots;

/// <summary>Thrown when a valid RDB file is not a Grid snapshot or is inconsistent.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SnapshotFormatException : PayloadException
{
    /// <summary>Creates the exception. <paramref name="offset"/> refers to the uncompressed file.</summary>
    public SnapshotFormatException(PayloadFault fault, string detail, long offset)
        : base(fault, $"Snapshot error at byte {offset}: {detail} ({fault}).", offset)
    {
    }
}
