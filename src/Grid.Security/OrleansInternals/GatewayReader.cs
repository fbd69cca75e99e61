using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace Grid.Security.OrleansInternals;

/// <summary>
/// Passes a client's messages to Orleans' gateway. It addresses requests for the grain manifest to this gateway, and applies a
/// <see cref="FrameGuard"/> if the cluster has users.
/// </summary>
/// <remarks>
/// <para>
/// A client sends its requests for the manifest to the address that it dialed. Behind port mapping or a load balancer that is not the
/// gateway's own, so Orleans would dial it as if it were a silo. The client would never start, and the gateway that answers would be taken
/// for its silo, whose messages would be lost on that connection.
/// </para>
/// <para>
/// Parses only headers. Orleans reads a copy, which never contains unchecked bytes and grows only when Orleans asks for more. Supports one
/// reader at a time, like any pipe. <see cref="OrleansLayout"/> verifies the wire format at startup.
/// </para>
/// </remarks>
/// <param name="input">The bytes from the client.</param>
/// <param name="handshakeBytes">The length of the handshake, which comes first and passes unchanged.</param>
/// <param name="gateway">This gateway's address.</param>
/// <param name="guard">The guard, or null if the client may send anything.</param>
internal sealed class GatewayReader(PipeReader input, int handshakeBytes, SiloAddress gateway, FrameGuard? guard) : PipeReader
{
    /// <summary>Orleans' clients need a few hundred bytes, plus the application's request context.</summary>
    private const int MaxHeadBytes = 1 << 20;

    private const int MinSegmentBytes = 16 << 10;
    private const int MaxSegmentBytes = 1 << 20;

    private readonly byte[] _gateway = MessageHead.EncodeSilo(gateway);
    private readonly Pipe _checked = new(new PipeOptions(
        SegmentPool.Instance, pauseWriterThreshold: 0, minimumSegmentSize: MinSegmentBytes, useSynchronizationContext: false));

    /// <summary>The remaining bytes of the handshake or of a message, which pass unchanged.</summary>
    private long _passing = handshakeBytes;

    /// <summary>The bytes of the same handshake or message that have passed.</summary>
    private long _passed;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ReadResult result;
        while (!_checked.Reader.TryRead(out result))
            Transfer(await input.ReadAsync(cancellationToken).ConfigureAwait(false));
        return result;
    }

    public override bool TryRead(out ReadResult result)
    {
        while (!_checked.Reader.TryRead(out result))
        {
            if (!input.TryRead(out ReadResult read))
                return false;
            Transfer(read);
        }

        return true;
    }

    public override void AdvanceTo(SequencePosition consumed) => _checked.Reader.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => _checked.Reader.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => input.CancelPendingRead();

    public override void Complete(Exception? exception = null)
    {
        _checked.Reader.Complete();
        _checked.Writer.Complete();
        input.Complete(exception);
    }

    private void Transfer(ReadResult read)
    {
        ReadOnlySequence<byte> rest = read.Buffer;
        try
        {
            while (!rest.IsEmpty && (_passing > 0 || TryTransferHead(ref rest)))
            {
                ReadOnlySequence<byte> passing = rest.Slice(0, Math.Min(_passing, rest.Length));
                foreach (ReadOnlyMemory<byte> segment in passing)
                    Pass(segment.Span);
                rest = rest.Slice(passing.End);
            }
        }
        catch (InvalidDataException forbidden)
        {
            guard?.OnBroken(forbidden.Message);
            throw new InvalidOperationException($"The client was disconnected: {forbidden.Message}.");
        }

        input.AdvanceTo(rest.Start, rest.End);
        if (read.IsCanceled)
            _checked.Reader.CancelPendingRead();

        // A pipe without a pause threshold flushes synchronously.
        if (read.IsCompleted)
            _checked.Writer.Complete();
        else
            _ = _checked.Writer.FlushAsync().AsTask();
    }

    /// <summary>Copies bytes in segments that grow with the received part of their message, because pools keep few of each size.</summary>
    private void Pass(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            Span<byte> space = _checked.Writer.GetSpan();
            int count = Math.Min(bytes.Length, space.Length);
            bytes[..count].CopyTo(space);
            _checked.Writer.Advance(count);
            bytes = bytes[count..];
            _passing -= count;
            _passed = _passing == 0 ? 0 : _passed + count;

            // This request starts the next segment, whose size the pipe would otherwise choose.
            if (count == space.Length && _passing > 0)
                _checked.Writer.GetSpan((int)Math.Min(Math.Min(_passed, _passing), MaxSegmentBytes));
        }
    }

    /// <exception cref="InvalidDataException">The message is malformed or forbidden.</exception>
    private bool TryTransferHead(ref ReadOnlySequence<byte> rest)
    {
        if (rest.Length < MessageHead.LengthsBytes)
            return false;
        (int length, int body) = MessageHead.ReadLengths(rest);
        if (length <= 0 || body < 0 || (length > MaxHeadBytes && guard is not null))
            throw MessageHead.Unreadable();
        if (length > MaxHeadBytes)
            return PassUnchanged(length, body);
        if (rest.Length < MessageHead.LengthsBytes + length)
            return false;
        ReadOnlySequence<byte> bytes = rest.Slice(MessageHead.LengthsBytes, length);
        MessageHead head = MessageHead.Read(bytes.IsSingleSegment ? bytes.FirstSpan : bytes.ToArray());
        if (guard is null && !head.AsksForManifest)
            return PassUnchanged(length, body);
        ReadOnlySpan<byte> sender = guard is null ? default : guard.Check(head);
        head.Write(_checked.Writer, body, sender, head.AsksForManifest ? _gateway : default(ReadOnlySpan<byte>));
        _passing = body;
        rest = rest.Slice(bytes.End);
        return true;
    }

    private bool PassUnchanged(long headLength, long bodyLength)
    {
        _passing = MessageHead.LengthsBytes + headLength + bodyLength;
        return true;
    }
}
