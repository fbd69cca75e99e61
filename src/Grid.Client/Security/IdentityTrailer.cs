using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Text;

namespace Grid.Client.Security;

/// <summary>
/// Carries a <see cref="ClusterIdentity"/> at the end of Orleans' handshake: its text, a 16-bit length and <c>GRCI</c>. The handshake's
/// length prefix includes the trailer, and Orleans ignores the bytes after its own fields, so peers need not know about it.
/// </summary>
internal static class IdentityTrailer
{
    /// <summary>Orleans' limit for the length of a handshake.</summary>
    private const int MaxHandshakeBytes = 1024;
    private const int FooterBytes = 6;

    private static ReadOnlySpan<byte> Mark => "GRCI"u8;

    /// <summary>Adds the trailer to a handshake with its length prefix, unless Orleans would reject the result.</summary>
    public static byte[] Append(ReadOnlySpan<byte> handshake, ClusterIdentity identity)
    {
        byte[] text = Encoding.UTF8.GetBytes(identity.Format());
        byte[] extended = [.. handshake, .. text, 0, 0, .. Mark];
        bool isComplete = BinaryPrimitives.TryReadInt32LittleEndian(handshake, out int length) && length == handshake.Length - sizeof(int);
        if (!isComplete || extended.Length - sizeof(int) > MaxHandshakeBytes)
            return handshake.ToArray();
        BinaryPrimitives.WriteInt32LittleEndian(extended, extended.Length - sizeof(int));
        BinaryPrimitives.WriteUInt16LittleEndian(extended.AsSpan(^FooterBytes), (ushort)text.Length);
        return extended;
    }

    /// <summary>Waits for a handshake and reads its trailer, without consuming anything.</summary>
    /// <returns>Null if the input is not a handshake of Orleans, or <see cref="ClusterIdentity.Unknown"/> if it has no trailer.</returns>
    public static async ValueTask<ClusterIdentity?> PeekAsync(PipeReader input, CancellationToken cancellation)
    {
        if (await PeekBytesAsync(input, sizeof(int), cancellation).ConfigureAwait(false) is not { } prefix)
            return null;
        int length = BinaryPrimitives.ReadInt32LittleEndian(prefix);
        if (length is <= 0 or > MaxHandshakeBytes)
            return null;
        byte[]? handshake = await PeekBytesAsync(input, sizeof(int) + length, cancellation).ConfigureAwait(false);
        return handshake is null ? null : Read(handshake.AsSpan(sizeof(int)));
    }

    private static ClusterIdentity Read(ReadOnlySpan<byte> handshake)
    {
        if (handshake.Length < FooterBytes || !handshake.EndsWith(Mark))
            return ClusterIdentity.Unknown;
        int length = BinaryPrimitives.ReadUInt16LittleEndian(handshake[^FooterBytes..]);
        ReadOnlySpan<byte> body = handshake[..^FooterBytes];
        return length > body.Length ? ClusterIdentity.Unknown : ClusterIdentity.Parse(Encoding.UTF8.GetString(body[^length..]));
    }

    private static async ValueTask<byte[]?> PeekBytesAsync(PipeReader input, int count, CancellationToken cancellation)
    {
        ReadResult read = await input.ReadAtLeastAsync(count, cancellation).ConfigureAwait(false);
        byte[]? bytes = read.Buffer.Length < count ? null : read.Buffer.Slice(0, count).ToArray();
        input.AdvanceTo(read.Buffer.Start);
        return read.IsCanceled ? throw new OperationCanceledException("The connection was closed during the handshake.") : bytes;
    }
}
