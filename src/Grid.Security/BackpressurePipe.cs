using System.IO.Pipelines;

namespace Grid.Security;

/// <summary>
/// Applies backpressure to a client connection: the silo stops reading requests while the client is not reading replies. Pending replies
/// are therefore limited to the requests already received.
/// </summary>
/// <remarks>Supports one reader and one writer at a time, like any pipe. Costs one field read while the client keeps up.</remarks>
internal sealed class BackpressurePipe : IDuplexPipe
{
    /// <summary>The minimum rate at which a client must read a large reply after <see cref="StallTimeout"/> has elapsed.</summary>
    public const int BytesPerSecondMin = 64 * 1024;

    /// <summary>How long a client may go without reading.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    private readonly TimeProvider _time;
    private readonly Action _onStuck;

    /// <summary>Completes when the pending flush has finished. Null or completed while the client keeps up.</summary>
    private volatile TaskCompletionSource? _taken;

    /// <summary>Wraps a connection.</summary>
    /// <param name="transport">The connection.</param>
    /// <param name="time">The clock.</param>
    /// <param name="onStuck">Called when the client has stopped reading. It must close the connection.</param>
    public BackpressurePipe(IDuplexPipe transport, TimeProvider time, Action onStuck)
    {
        (_time, _onStuck) = (time, onStuck);
        Input = new BackpressureReader(this, transport.Input);
        Output = new BackpressureWriter(this, transport.Output);
    }

    public PipeReader Input { get; }

    public PipeWriter Output { get; }

    private async Task<FlushResult> WaitAsync(Task<FlushResult> flush, long bytes)
    {
        TaskCompletionSource taken = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _taken = taken;
        try
        {
            return await flush.WaitAsync(StallTimeout + TimeSpan.FromSeconds(bytes / BytesPerSecondMin), _time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            if (!flush.IsCompleted)
                _onStuck();
            return await flush.ConfigureAwait(false);
        }
        finally
        {
            taken.TrySetResult();
        }
    }

    private sealed class BackpressureReader(BackpressurePipe pipe, PipeReader input) : PipeReader
    {
        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
            pipe._taken is { Task.IsCompleted: false } taken ? ReadLaterAsync(taken.Task, cancellationToken) : input.ReadAsync(cancellationToken);

        public override bool TryRead(out ReadResult result) => input.TryRead(out result);

        public override void AdvanceTo(SequencePosition consumed) => input.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => input.AdvanceTo(consumed, examined);

        public override void CancelPendingRead()
        {
            input.CancelPendingRead();
            pipe._taken?.TrySetResult();
        }

        public override void Complete(Exception? exception = null) => input.Complete(exception);

        private async ValueTask<ReadResult> ReadLaterAsync(Task taken, CancellationToken cancellation)
        {
            await taken.WaitAsync(cancellation).ConfigureAwait(false);
            return await input.ReadAsync(cancellation).ConfigureAwait(false);
        }
    }

    private sealed class BackpressureWriter(BackpressurePipe pipe, PipeWriter output) : PipeWriter
    {
        private long _unflushed;

        public override bool CanGetUnflushedBytes => output.CanGetUnflushedBytes;

        public override long UnflushedBytes => output.UnflushedBytes;

        public override Memory<byte> GetMemory(int sizeHint = 0) => output.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => output.GetSpan(sizeHint);

        public override void Advance(int bytes)
        {
            output.Advance(bytes);
            _unflushed += bytes;
        }

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) => Watch(output.FlushAsync(cancellationToken), 0);

        public override ValueTask<FlushResult> WriteAsync(ReadOnlyMemory<byte> source, CancellationToken cancellationToken = default) => Watch(output.WriteAsync(source, cancellationToken), source.Length);

        public override void CancelPendingFlush() => output.CancelPendingFlush();

        public override void Complete(Exception? exception = null) => output.Complete(exception);

        public override ValueTask CompleteAsync(Exception? exception = null) => output.CompleteAsync(exception);

        private ValueTask<FlushResult> Watch(ValueTask<FlushResult> flush, int more)
        {
            (long bytes, _unflushed) = (_unflushed + more, 0);
            return flush.IsCompleted ? flush : new ValueTask<FlushResult>(pipe.WaitAsync(flush.AsTask(), bytes));
        }
    }
}
