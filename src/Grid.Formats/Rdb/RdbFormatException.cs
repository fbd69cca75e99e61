namespace Grid.Formats.Rdb;

/// <summary>The type of an error in an RDB file.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum RdbError
{
    /// <summary>The input is not an RDB file or violates the format.</summary>
    Corrupt,

    /// <summary>The file ends before its end mark and checksum.</summary>
    Truncated,

    /// <summary>A version, type or opcode that this reader does not know.</summary>
    Unsupported,

    /// <summary>A key, value or AUX field is longer than the options allow.</summary>
    TooLarge,

    /// <summary>The file was read completely, but its checksum does not match.</summary>
    ChecksumMismatch,
}

/// <summary>Thrown when an RDB file cannot be read. See <see cref="RdbError"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class RdbFormatException : PayloadException
{
    /// <summary>Creates the exception. <paramref name="offset"/> is the number of bytes read from the file.</summary>
    public RdbFormatException(RdbError error, string detail, long offset)
        : base(ToFault(error), $"RDB error at byte {offset}: {detail} ({error}).", offset)
    {
        Error = error;
        Detail = detail;
    }

    /// <summary>The error.</summary>
    public RdbError Error { get; }

    /// <summary>The error description, without the offset.</summary>
    public string Detail { get; }

    private static PayloadFault ToFault(RdbError error) => error switch
    {
        RdbError.Truncated => PayloadFault.Truncated,
        RdbError.Unsupported => PayloadFault.Incompatible,
        RdbError.TooLarge => PayloadFault.LimitExceeded,
        _ => PayloadFault.Corrupt,
    };
}
