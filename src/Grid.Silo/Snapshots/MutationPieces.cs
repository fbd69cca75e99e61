using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Log;

namespace Grid.Silo.Snapshots;

/// <summary>Reads mutations from a copy's log as the pieces of a mutation file.</summary>
internal sealed class MutationPieces(CopyReading reading, MutationFileHead head, long last, SnapshotCodec codec, ArchiveWait archive)
    : IDisposable
{
    private const int StepBytes = 256 << 10;

    private readonly MutationFileWriter _writer = new(codec);
    private readonly PooledBuffer _step = PooledBuffer.Rent(StepBytes);
    private long _next = head.After.Offset + 1;

    /// <summary>Returns the next piece, with about <paramref name="bytes"/> uncompressed bytes and at least one mutation.</summary>
    /// <exception cref="InvalidOperationException">The log no longer has the next mutation.</exception>
    public async Task<BackupPiece> NextAsync(int bytes)
    {
        PooledBuffer piece = PooledBuffer.Rent(bytes);
        if (_writer.Count == 0)
            _writer.Begin(head, piece);
        for (int raw = 0; raw < bytes && _next <= last; raw += _step.Length)
        {
            (long epoch, int count) = await TakeAsync();
            _writer.Write(epoch, count, _step.Span, piece);
            _next += count;
        }

        bool done = _next > last;
        if (done)
            _writer.End(piece);
        return new BackupPiece { Bytes = piece, Sent = _writer.Count, Done = done };
    }

    public void Dispose()
    {
        _writer.Dispose();
        _step.Release();
    }

    /// <summary>Takes the next mutations, and waits for archived ones until they are loaded or the archive drops them.</summary>
    private async ValueTask<(long Epoch, int Count)> TakeAsync()
    {
        (long Epoch, int Count)? taken = null;
        await archive.UntilLoadedAsync(() => reading.Use(TakeOrRequest));
        return taken!.Value;

        // The mutations are taken under the same lock that finds them loaded, because they can be evicted again.
        ShardCopy[] TakeOrRequest(ShardCopy copy)
        {
            taken = Take(copy);
            return taken is null ? [copy] : [];
        }
    }

    private (long Epoch, int Count)? Take(ShardCopy copy)
    {
        if (!copy.Log.Holds(_next))
            throw new InvalidOperationException($"The log of shard {copy.Shard} on silo {copy.Name.Silo} no longer has the mutations from offset {_next}. Start again with a full backup.");
        if (!copy.Log.TryLoad(_next))
            return null;
        LogSlice slice = copy.Log.Read(_next, StepBytes, last);
        _step.Truncate(0);
        _step.Write(slice.Bytes);
        return (slice.Epoch, slice.Count);
    }
}
