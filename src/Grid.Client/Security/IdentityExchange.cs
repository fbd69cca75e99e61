using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace Grid.Client.Security;

/// <summary>The transport of an Orleans connection whose handshakes carry an <see cref="IdentityTrailer"/>.</summary>
/// <remarks>After the handshakes it returns the underlying pipes, so it adds no cost to messages.</remarks>
internal sealed class IdentityExchange : IDuplexPipe
{
    private readonly IDuplexPipe _transport;
    private readonly CheckingReader? _reader;
    private readonly AppendingWriter? _writer;

    private IdentityExchange(IDuplexPipe transport, ClusterIdentity? own, Func<ClusterIdentity, Task>? check)
    {
        _transport = transport;
        _reader = check is null ? null : new CheckingReader(transport.Input, check);
        _writer = own is null ? null : new AppendingWriter(transport.Output, own);
    }

    public PipeReader Input => _reader is { IsDone: false } ? _reader : _transport.Input;

    public PipeWriter Output => _writer is { IsDone: false } ? _writer : _transport.Output;

    /// <summary>Runs a connection.</summary>
    /// <param name="context">The connection.</param>
    /// <param name="next">The rest of Orleans' pipeline.</param>
    /// <param name="own">The identity to send, if any.</param>
    /// <param name="check">Throws to refuse the peer. Orleans sees the peer's handshake, and sends messages, only after it returns.</param>
    public static async Task RunAsync(
        ConnectionContext context, ConnectionDelegate next, ClusterIdentity? own, Func<ClusterIdentity, Task>? check)
    {
        IDuplexPipe transport = context.Transport;
        context.Transport = new IdentityExchange(transport, own, check);
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            context.Transport = transport;
        }
    }

    private sealed class CheckingReader(PipeReader input, Func<ClusterIdentity, Task> check) : PipeReader
    {
        public bool IsDone { get; private set; }

        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
            IsDone ? input.ReadAsync(cancellationToken) : ReadHandshakeAsync(cancellationToken);

        public override bool TryRead(out ReadResult result)
        {
            result = default;
            return IsDone && input.TryRead(out result);
        }

        public override void AdvanceTo(SequencePosition consumed) => input.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => input.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => input.CancelPendingRead();

        public override void Complete(Exception? exception = null) => input.Complete(exception);

        private async ValueTask<ReadResult> ReadHandshakeAsync(CancellationToken cancellation)
        {
            // Orleans rejects any other input, with the error that the client's diagnosis expects.
            if (await IdentityTrailer.PeekAsync(input, cancellation).ConfigureAwait(false) is { } peer)
                await check(peer).ConfigureAwait(false);
            IsDone = true;
            return await input.ReadAsync(cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Orleans sends its handshake with the first flush.</summary>
    private sealed class AppendingWriter(PipeWriter output, ClusterIdentity own) : PipeWriter
    {
        private IBufferWriter<byte> _target = new ArrayBufferWriter<byte>();

        public bool IsDone => _target == output;

        public override Memory<byte> GetMemory(int sizeHint = 0) => _target.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => _target.GetSpan(sizeHint);

        public override void Advance(int bytes) => _target.Advance(bytes);

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            if (_target is ArrayBufferWriter<byte> handshake)
                output.Write(IdentityTrailer.Append(handshake.WrittenSpan, own));
            _target = output;
            return output.FlushAsync(cancellationToken);
        }

        public override void CancelPendingFlush() => output.CancelPendingFlush();

        public override void Complete(Exception? exception = null) => output.Complete(exception);
    }
}
