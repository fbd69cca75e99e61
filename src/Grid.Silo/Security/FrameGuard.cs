using System.Buffers;
using System.IO.Pipelines;
using System.Text;

namespace Grid.Silo.Security;

/// <summary>
/// Filters the messages that a client sends to Orleans' gateway, which trusts the sender in each message and forwards it to any target.
/// The guard disconnects a client that sends a forbidden message, and writes the connection's identity into calls to Grid's grains.
/// </summary>
/// <remarks>
/// Parses only headers. Orleans reads a copy, which never contains unchecked bytes and grows only when Orleans asks for more. Supports one
/// reader at a time, like any pipe. <see cref="OrleansLayout"/> verifies the wire format at startup.
/// </remarks>
/// <param name="input">The bytes from the client.</param>
/// <param name="caller">The client that owns the connection.</param>
/// <param name="handshakeBytes">The length of the handshake, which comes first and has already been checked.</param>
/// <param name="rules">The allowed targets.</param>
/// <param name="onBroken">Receives the reason for a disconnect.</param>
internal sealed class FrameGuard(PipeReader input, Caller caller, int handshakeBytes, TargetRules rules, Action<string> onBroken) : PipeReader
{
    /// <summary>Orleans' clients need a few hundred bytes, plus the application's request context.</summary>
    private const int MaxHeadBytes = 1 << 20;

    private readonly byte[] _client = Encoding.UTF8.GetBytes(caller.Client);
    private readonly byte[] _sender = MessageHead.EncodeKey(caller.Sender);
    private readonly Pipe _checked = new(new PipeOptions(pauseWriterThreshold: 0, minimumSegmentSize: 16 * 1024, useSynchronizationContext: false));

    /// <summary>The remaining bytes of the handshake or of a message body, which pass unchanged.</summary>
    private long _passing = handshakeBytes;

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
                    _checked.Writer.Write(segment.Span);
                _passing -= passing.Length;
                rest = rest.Slice(passing.End);
            }
        }
        catch (InvalidDataException forbidden)
        {
            onBroken(forbidden.Message);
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

    /// <exception cref="InvalidDataException">The message is malformed or forbidden.</exception>
    private bool TryTransferHead(ref ReadOnlySequence<byte> rest)
    {
        if (rest.Length < MessageHead.LengthsBytes)
            return false;
        (int length, int body) = MessageHead.ReadLengths(rest);
        if (length is <= 0 or > MaxHeadBytes || body < 0)
            throw MessageHead.Unreadable();
        if (rest.Length < MessageHead.LengthsBytes + length)
            return false;
        ReadOnlySequence<byte> bytes = rest.Slice(MessageHead.LengthsBytes, length);
        MessageHead head = MessageHead.Read(bytes.IsSingleSegment ? bytes.FirstSpan : bytes.ToArray());
        Check(head);
        head.Write(_checked.Writer, body, TargetRules.IsGridGrain(head.TargetType) ? _sender : default(ReadOnlySpan<byte>));
        _passing = body;
        rest = rest.Slice(bytes.End);
        return true;
    }

    private void Check(in MessageHead head)
    {
        ReadOnlySpan<byte> key = head.SenderKey;
        bool isOwnKey = key.StartsWith(_client) && (key.Length == _client.Length || key[_client.Length] == Caller.ObjectMark);
        if (!isOwnKey || !head.SenderType.SequenceEqual(GrainTypePrefix.ClientPrefixBytes.Span))
            throw new InvalidDataException("it sent a message with a forged sender");

        // A response repeats the updates of a request that silos forwarded. MessageHead.Write removes them.
        if (head.UpdatesDirectory && !head.IsAnswer)
            throw new InvalidDataException("it sent a grain directory update");
        if (head.IsAnswer && head.TargetType.SequenceEqual(GrainTypePrefix.ClientPrefixBytes.Span) && head.TargetKey.StartsWith("hosted-"u8))
            throw new InvalidDataException("it sent a response to a silo's internal call");
        if (!rules.MaySend(head.TargetType, head.IsAnswer))
        {
            throw new InvalidDataException(
                $"it {(head.IsAnswer ? "responded to" : "called")} '{Encoding.UTF8.GetString(head.TargetType)}', which is not available to "
                + "clients (a client version without user support also does this)");
        }
    }
}
