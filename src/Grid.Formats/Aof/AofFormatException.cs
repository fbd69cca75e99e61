namespace Grid.Formats.Aof;

/// <summary>Thrown when an append-only file or its manifest cannot be read.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class AofFormatException : PayloadException
{
    /// <summary>Creates the exception. <paramref name="offset"/> is the number of bytes read from the file.</summary>
    public AofFormatException(PayloadFault fault, string detail, long offset)
        : base(fault, $"append-only file, byte {offset}: {detail}.", offset) => Detail = detail;

    /// <summary>The error description, without the offset.</summary>
    public string Detail { get; }
}
