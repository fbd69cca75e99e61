namespace Grid.Formats.Vcs;

/// <summary>The type of an error in a VCS payload.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum VcsError
{
    /// <summary>The envelope is truncated, has an invalid version, codec, reserved byte or kind, or is required but missing.</summary>
    Incompatible,

    /// <summary>The frame has an invalid header or block, a checksum mismatch, or trailing bytes.</summary>
    Corrupt,

    /// <summary>The input ends inside an otherwise valid frame. Requesting the payload again might help.</summary>
    Truncated,

    /// <summary>The payload decodes to more bytes than <see cref="VcsReaderOptions.OutputBytesMax"/>.</summary>
    OutputLimit,
}

/// <summary>Thrown when a VCS payload cannot be read. See <see cref="VcsError"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class VcsFormatException : PayloadException
{
    /// <summary>Creates the exception. <paramref name="offset"/> is the number of payload bytes consumed.</summary>
    public VcsFormatException(VcsError error, string detail, long offset)
        : base(ToFault(error), $"VCS payload is {Describe(error)} after {offset} bytes: {detail}.", offset)
    {
        Error = error;
        Detail = detail;
    }

    /// <summary>The error.</summary>
    public VcsError Error { get; }

    /// <summary>The error description, without the offset.</summary>
    public string Detail { get; }

    private static PayloadFault ToFault(VcsError error) => error switch
    {
        VcsError.Incompatible => PayloadFault.Incompatible,
        VcsError.Truncated => PayloadFault.Truncated,
        VcsError.OutputLimit => PayloadFault.LimitExceeded,
        _ => PayloadFault.Corrupt,
    };

    private static string Describe(VcsError error) => error switch
    {
        VcsError.Incompatible => "incompatible",
        VcsError.Truncated => "truncated",
        VcsError.OutputLimit => "over its output limit",
        _ => "corrupt",
    };
}
