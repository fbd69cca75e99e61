namespace Grid.Formats;

/// <summary>Classifies a payload error by how the caller should handle it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum PayloadFault
{
    /// <summary>The payload has a version, kind or feature that this reader does not support.</summary>
    Incompatible,

    /// <summary>The payload is inconsistent, because of corruption or a faulty writer.</summary>
    Corrupt,

    /// <summary>The payload is valid so far but ends early. Requesting it again might help.</summary>
    Truncated,

    /// <summary>The payload declares or contains more data than the reader's limits allow.</summary>
    LimitExceeded,
}

/// <summary>The base class for payload errors. The payload readers throw no other exception for any input.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public abstract class PayloadException : Exception
{
    /// <summary>Creates the exception for a fault found at a byte position.</summary>
    private protected PayloadException(PayloadFault fault, string message, long offset)
        : base(message)
    {
        Fault = fault;
        Offset = offset;
    }

    /// <summary>The class of the error.</summary>
    public PayloadFault Fault { get; }

    /// <summary>The number of bytes that the reader had consumed when it detected the error.</summary>
    public long Offset { get; }
}
