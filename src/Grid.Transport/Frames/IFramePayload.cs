using Grid.Formats.Buffers;

namespace Grid.Transport.Frames;

/// <summary>A payload that is encoded directly in the output buffer of a connection, which saves a buffer and a copy.</summary>
public interface IFramePayload
{
    /// <summary>Gets a limit for the size of the encoded payload, in bytes.</summary>
    int MaxBytes { get; }

    /// <summary>Appends the payload. It is called under the connection's lock, and must not throw or block.</summary>
    void WriteTo(PooledBuffer output);
}
