using System.Runtime.ExceptionServices;
using Grid.Formats.Rdb;
using Grid.Formats.Vcs;

namespace Grid.Formats.Snapshots;

/// <summary>Incrementally reads a snapshot, either plain or in a VCS frame, and reports its contents to a handler.</summary>
/// <remarks>
/// Call <see cref="Feed(ReadOnlySpan{byte})"/> for each piece and then <see cref="Complete"/>, which verifies the snapshot and calls
/// <see cref="ISnapshotHandler.OnEnd"/>. Every format error is a <see cref="PayloadException"/>, and later calls throw it again. Not
/// thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SnapshotReader : IDisposable
{
    private readonly SnapshotReaderOptions _options;
    private readonly VcsFrameReader _frame;
    private readonly SnapshotAssembler _assembler;
    private RdbReader? _rdb;
    private PayloadException? _error;

    /// <summary>Creates a reader for one snapshot that reports to <paramref name="handler"/>.</summary>
    public SnapshotReader(ISnapshotHandler handler, SnapshotReaderOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(handler);
        _options = options ?? SnapshotReaderOptions.Default;
        _options.ForRdb(VcsEncoding.Plaintext).Validate();
        _frame = new VcsFrameReader(VcsStreamKind.Snapshot, _options.ForFrame());
        _assembler = new SnapshotAssembler(handler);
    }

    /// <summary>The snapshot's encoding, known after its first bytes.</summary>
    public VcsEncoding Encoding => _frame.Encoding;

    /// <summary>The number of bytes consumed, before decompression.</summary>
    public long WireBytes => _frame.BytesConsumed;

    /// <summary>The number of bytes of the uncompressed file read.</summary>
    public long RawBytes => _frame.BytesProduced;

    /// <summary>The number of entries reported.</summary>
    public long Entries => _assembler.Entries;

    /// <summary>Processes the next piece of the snapshot.</summary>
    /// <exception cref="PayloadException">The snapshot cannot be read, now or since an earlier call.</exception>
    public void Feed(ReadOnlySpan<byte> input) => Feed(input, afterBlock: null);

    /// <summary>Also calls <paramref name="afterBlock"/> between the blocks, where the caller's thread can pause.</summary>
    internal void Feed(ReadOnlySpan<byte> input, Action? afterBlock)
    {
        ThrowIfFailed();
        try
        {
            VcsReadStatus status;
            while ((status = _frame.Read(ref input, out ReadOnlySpan<byte> raw)) == VcsReadStatus.Produced)
            {
                Rdb().Feed(raw);
                afterBlock?.Invoke();
            }

            if (status == VcsReadStatus.FrameEnd)
                _frame.ValidateEnd(input);
        }
        catch (PayloadException e)
        {
            _error = e;
            throw;
        }
    }

    /// <summary>Signals the end of the input.</summary>
    /// <exception cref="PayloadException">The snapshot is incomplete, or an earlier call failed.</exception>
    public void Complete()
    {
        ThrowIfFailed();
        try
        {
            _frame.ValidateEnd([]);
            Rdb().Complete();
            _assembler.Complete(RawBytes);
        }
        catch (PayloadException e)
        {
            _error = e;
            throw;
        }
    }

    /// <summary>Returns the buffers to the pool.</summary>
    public void Dispose()
    {
        _frame.Dispose();
        _rdb?.Dispose();
    }

    private RdbReader Rdb()
    {
        if (_rdb is null)
        {
            _rdb = new RdbReader(_assembler, _options.ForRdb(_frame.Encoding));
            _assembler.Reader = _rdb;
        }

        return _rdb;
    }

    private void ThrowIfFailed()
    {
        if (_error is not null)
            ExceptionDispatchInfo.Throw(_error);
    }
}
