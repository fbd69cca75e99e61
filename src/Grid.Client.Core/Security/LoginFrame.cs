using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Text;

namespace Grid.Client.Security;

/// <summary>A silo's response to a login.</summary>
internal enum LoginAnswer : byte
{
    /// <summary>The credentials were accepted.</summary>
    Welcome = 0,

    /// <summary>The credentials were rejected.</summary>
    Refused = 1,

    /// <summary>The credentials were not checked. The client should retry.</summary>
    Later = 2,
}

/// <summary>
/// The login request and response, exchanged before the Orleans handshake. The layout is <c>GRID</c>, one byte, a 16-bit text length and
/// the text. Orleans reads the frame as an invalid handshake length in either direction.
/// </summary>
internal static class LoginFrame
{
    /// <summary>The marker <c>GRID</c>. Orleans reads it as a length and includes it in its error message.</summary>
    public const int Mark = 0x4449_5247;

    private const int HeadBytes = 7;
    private const int MarkBytes = 4;
    private const int TextBytesMax = 8192;
    private const byte IntroductionKind = 1;
    private const char Between = '\0';

    /// <summary>Builds a login request.</summary>
    /// <param name="user">The user name, or empty for token authentication.</param>
    /// <param name="password">The password or token.</param>
    public static byte[] Login(string user, string password) => Make(0, user + Between + password);

    /// <summary>Builds the request that precedes a login at a learned address. A silo accepts it only if it is the one described.</summary>
    public static byte[] Introduction(string silo, ClusterIdentity cluster) => Make(IntroductionKind, $"{silo} {cluster.Format()}");

    /// <summary>
    /// Reads an <see cref="Introduction"/>. If the next login frame is something else, consumes nothing and returns null.
    /// </summary>
    /// <exception cref="InvalidDataException">The frame is invalid.</exception>
    public static async ValueTask<(string Silo, ClusterIdentity Cluster)?> TryReadIntroductionAsync(
        PipeReader input, CancellationToken cancellation)
    {
        ReadResult read = await input.ReadAtLeastAsync(HeadBytes, cancellation).ConfigureAwait(false);
        bool isNext = ReadHead(read.Buffer).Kind == IntroductionKind;
        input.AdvanceTo(read.Buffer.Start);
        if (!isNext)
            return null;
        (_, string text) = await ReadAsync(input, cancellation).ConfigureAwait(false);
        return (text.Split(' ')[0], ClusterIdentity.Parse(text));
    }

    /// <summary>Builds a login response.</summary>
    public static byte[] Answer(LoginAnswer answer, string text) => Make((byte)answer, text);

    /// <summary>Returns whether the input starts with a login, without consuming it, or null if the peer disconnected first.</summary>
    public static async ValueTask<bool?> IsLoginAsync(PipeReader input, CancellationToken cancellation)
    {
        ReadResult read = await input.ReadAtLeastAsync(MarkBytes, cancellation).ConfigureAwait(false);
        bool? isLogin = read.Buffer.Length < MarkBytes ? null : ReadHead(read.Buffer).Mark == Mark;
        input.AdvanceTo(read.Buffer.Start);
        return isLogin;
    }

    /// <summary>Reads a login request.</summary>
    /// <exception cref="InvalidDataException">The input is not a valid login request.</exception>
    public static async ValueTask<(string User, string Password)> ReadLoginAsync(PipeReader input, CancellationToken cancellation)
    {
        (_, string text) = await ReadAsync(input, cancellation).ConfigureAwait(false);
        int between = text.IndexOf(Between, StringComparison.Ordinal);
        return between >= 0 ? (text[..between], text[(between + 1)..]) : throw new InvalidDataException("The login request has no password.");
    }

    /// <summary>Reads a login response.</summary>
    /// <exception cref="InvalidDataException">The input is not a login response: the silo's version does not support users.</exception>
    public static async ValueTask<(LoginAnswer Answer, string Text)> ReadAnswerAsync(PipeReader input, CancellationToken cancellation)
    {
        (byte answer, string text) = await ReadAsync(input, cancellation).ConfigureAwait(false);
        return ((LoginAnswer)answer, text);
    }

    private static byte[] Make(byte kind, string text)
    {
        byte[] frame = new byte[HeadBytes + Encoding.UTF8.GetByteCount(text)];
        if (frame.Length > HeadBytes + TextBytesMax)
            throw new ArgumentException($"The login frame is {frame.Length} bytes; the limit is {TextBytesMax}.", nameof(text));
        BinaryPrimitives.WriteInt32LittleEndian(frame, Mark);
        frame[MarkBytes] = kind;
        BinaryPrimitives.WriteUInt16LittleEndian(frame.AsSpan(MarkBytes + 1), (ushort)(frame.Length - HeadBytes));
        Encoding.UTF8.GetBytes(text, frame.AsSpan(HeadBytes));
        return frame;
    }

    private static async ValueTask<(byte Kind, string Text)> ReadAsync(PipeReader input, CancellationToken cancellation)
    {
        ReadResult read = await input.ReadAtLeastAsync(HeadBytes, cancellation).ConfigureAwait(false);
        (int mark, byte kind, int length) = read.Buffer.Length < HeadBytes ? default : ReadHead(read.Buffer);
        if (mark != Mark || length > TextBytesMax)
            throw new InvalidDataException("The peer does not support authentication: it is not a silo of a supported version.");
        input.AdvanceTo(read.Buffer.Start);
        read = await input.ReadAtLeastAsync(HeadBytes + length, cancellation).ConfigureAwait(false);
        if (read.Buffer.Length < HeadBytes + length)
            throw new InvalidDataException("The connection closed in the middle of a login frame.");
        ReadOnlySequence<byte> text = read.Buffer.Slice(HeadBytes, length);
        string printed = Encoding.UTF8.GetString(text);
        input.AdvanceTo(text.End);
        return (kind, printed);
    }

    private static (int Mark, byte Kind, int Length) ReadHead(ReadOnlySequence<byte> buffer)
    {
        Span<byte> head = stackalloc byte[HeadBytes];
        buffer.Slice(0, Math.Min(HeadBytes, buffer.Length)).CopyTo(head);
        return (BinaryPrimitives.ReadInt32LittleEndian(head), head[MarkBytes], BinaryPrimitives.ReadUInt16LittleEndian(head[(MarkBytes + 1)..]));
    }
}
