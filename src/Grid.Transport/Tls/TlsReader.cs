using System.IO.Pipelines;
using System.Net.Security;
using System.Runtime.CompilerServices;
using Grid.Transport.Sockets;

namespace Grid.Transport.Tls;

/// <summary>Decrypts all records that have arrived, so that the caller handles their messages in one pass.</summary>
/// <remarks>A read throws an <see cref="IOException"/> for a corrupt or truncated record, after returning the records before it.</remarks>
/// <param name="session">The session.</param>
/// <param name="records">The session's input.</param>
/// <param name="waitsForRecords">
/// Whether the session is read only when a record is complete. It then returns synchronously, and an idle connection holds no buffer.
/// </param>
internal sealed class TlsReader(SslStream session, RecordInput records, bool waitsForRecords) : PipeReader
{
    private readonly ReceiveBuffer _plaintext = new();

    /// <summary>
    /// A read of the session that has failed or had to wait, as after a record without data, such as a key update. It owns the input and
    /// the free space of the buffer, and it outlasts a read whose token is canceled.
    /// </summary>
    private Task<int>? _decrypting;
    private bool _hasEnded;
    private volatile bool _isCompleted;

    private bool HasResult => _plaintext.HasUnexamined || _hasEnded;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (_isCompleted)
            throw new InvalidOperationException("The reader is completed.");
        bool isCanceled = false;
        while (!HasResult && !isCanceled)
        {
            if (_decrypting is not null)
                isCanceled = !await FinishDecryptingAsync(_decrypting, cancellationToken).ConfigureAwait(false);
            else if (waitsForRecords && !records.HasRecord)
                isCanceled = !records.Accept(await records.ReceiveAsync(cancellationToken).ConfigureAwait(false));
            else
                Decrypt();
        }

        return new ReadResult(_plaintext.Bytes, isCanceled, _hasEnded);
    }

    public override bool TryRead(out ReadResult result)
    {
        result = HasResult ? new ReadResult(_plaintext.Bytes, isCanceled: false, _hasEnded) : default;
        return HasResult;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _plaintext.Advance(consumed, examined);
        if (_decrypting is null)
            _plaintext.FreeIfEmpty();
    }

    public override void CancelPendingRead() => records.CancelPendingRead();

    /// <summary>Leaves unconsumed bytes to the garbage collector, because a read may still be using their buffer.</summary>
    public override void Complete(Exception? exception = null)
    {
        _isCompleted = true;

        // No later read observes its failure.
        _ = _decrypting?.ContinueWith(static read => read.Exception, TaskScheduler.Default);
    }

    private void Decrypt()
    {
        do
        {
            ValueTask<int> reading = session.ReadAsync(_plaintext.GetSpace(TlsPipe.MaxRecordBytes));
            if (!reading.IsCompletedSuccessfully)
            {
                _decrypting = reading.AsTask();
                return;
            }

            Commit(reading.Result);
        }
        while (waitsForRecords && records.HasRecord && !_hasEnded);
    }

    /// <returns>False if the transport's pending read was canceled.</returns>
    private async ValueTask<bool> FinishDecryptingAsync(Task<int> decrypting, CancellationToken cancellation)
    {
        try
        {
            Commit(await decrypting.WaitAsync(cancellation).ConfigureAwait(false));
            _decrypting = null;
            return true;
        }
        catch (RecordInput.CanceledException)
        {
            _decrypting = null;
            return false;
        }
    }

    private void Commit(int count)
    {
        _plaintext.Commit(count);
        _hasEnded = count == 0;
        if (_hasEnded)
            _plaintext.FreeIfEmpty();
    }
}
