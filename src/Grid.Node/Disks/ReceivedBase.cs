using Grid.Formats.Buffers;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Log;

namespace Grid.Node.Disks;

/// <summary>Saves a full sync payload to disk while it is loaded, so that the new copy has a checkpoint without another scan.</summary>
/// <remarks>
/// Thread-safe. Disk I/O runs on the checkpoint threads. A failing or stalled disk aborts only the checkpoint, not the load.
/// </remarks>
/// <param name="copy">The copy being loaded.</param>
/// <param name="folder">The directory for the checkpoint.</param>
/// <param name="of">The checkpoint's description.</param>
/// <param name="hold">Retains the mutations after the checkpoint in the copy's log. Released if the checkpoint fails.</param>
/// <param name="threads">The threads for disk I/O.</param>
/// <param name="completed">Receives the completed checkpoint.</param>
/// <param name="failed">Receives the error if the checkpoint fails. The load may still succeed.</param>
internal sealed class ReceivedBase(ShardCopy copy, IDiskFolder folder, BaseFile of, LogHold hold, BackgroundThreads threads, Action<BaseFile> completed, Action<Exception, int> failed) : IDisposable
{
    private readonly Lock _lock = new();
    private BaseWriter? _writer;
    private bool _isOver;
    private volatile bool _isLate;

    /// <summary>How long one disk write may delay the load.</summary>
    public TimeSpan WaitLimit { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The copy being loaded.</summary>
    public ShardCopy Copy => copy;

    /// <summary>
    /// Appends an item's bytes from an offset. Completes when they are written or on timeout, which aborts the checkpoint.
    /// </summary>
    public async Task AppendAsync(PooledBuffer item, int from)
    {
        if (_isLate)
            return;
        item.Retain();
        Task writing = threads.RunAsync(() =>
        {
            try
            {
                Append(item.Span[from..]);
            }
            finally
            {
                item.Release();
            }
        });
        try
        {
            await writing.WaitAsync(WaitLimit);
        }
        catch (TimeoutException late)
        {
            _isLate = true;
            hold.End();
            failed(late, of.Shard);
        }
    }

    /// <summary>Completes the checkpoint if the load succeeded, and deletes it otherwise.</summary>
    public Task EndAsync(bool isLoaded) => threads.RunAsync(isLoaded ? Complete : Dispose);

    private void Append(ReadOnlySpan<byte> piece)
    {
        lock (_lock)
        {
            if (_isOver || _isLate)
                return;
            try
            {
                _writer ??= new BaseWriter(folder, of);
                _writer.Append(piece);
            }
            catch (Exception failure) when (failure is IOException or OutOfMemoryException)
            {
                Abandon(failure);
            }
        }
    }

    private void Complete()
    {
        lock (_lock)
        {
            if (_isLate || _writer is null)
                Dispose();
            if (_isOver)
                return;
            try
            {
                BaseFile complete = _writer!.Complete();
                _isOver = true;
                completed(complete);
            }
            catch (Exception failure) when (failure is IOException or OutOfMemoryException)
            {
                Abandon(failure);
            }
        }
    }

    /// <summary>Deletes an incomplete checkpoint. Blocks on the disk.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            if (_isOver)
                return;
            _isOver = true;
            hold.End();
            try
            {
                _writer?.Dispose();
            }
            catch (IOException failure)
            {
                failed(failure, of.Shard);
            }
        }
    }

    private void Abandon(Exception failure)
    {
        // Reporting can run out of memory too, and the file must not be completed without a piece.
        Dispose();
        failed(failure, of.Shard);
    }
}
