namespace Grid.Formats.Links;

/// <summary>Thrown when an item of a command or snapshot stream arrived intact, but this version cannot read it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class LinkFormatException : PayloadException
{
    /// <summary>Creates the exception. <paramref name="detail"/> is a complete sentence.</summary>
    public LinkFormatException(PayloadFault fault, string detail, long offset = 0)
        : base(fault, detail, offset)
    {
    }
}
