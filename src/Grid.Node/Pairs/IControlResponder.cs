using Grid.Formats.Buffers;
using Grid.Transport.Frames;

namespace Grid.Node.Pairs;

/// <summary>Responds to the heartbeats and lease requests that another silo sends on its direct connection. Thread-safe.</summary>
internal interface IControlResponder
{
    /// <summary>Appends the response to a request.</summary>
    /// <param name="kind"><see cref="FrameKind.Heartbeat"/> or <see cref="FrameKind.Leases"/>.</param>
    /// <param name="request">The payload of the frame.</param>
    /// <param name="response">Receives the payload of the reply.</param>
    /// <param name="isOnPool">False on the reading thread, which must not wait.</param>
    /// <returns>False if the caller must discard the response and repeat the call on the thread pool, where it always succeeds.</returns>
    bool TryRespond(FrameKind kind, ReadOnlySpan<byte> request, PooledBuffer response, bool isOnPool);
}
