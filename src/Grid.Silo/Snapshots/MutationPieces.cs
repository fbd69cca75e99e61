using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Node.FullSync;
using Grid.Replication.Copies;

namespace Grid.Silo.Snapshots;

/// <summary>Reads mutations from a copy's log as the pieces of a mutation file.</summary>
internal sealed class MutationPieces(CopyReading reading, MutationFileHead head, long last, SnapshotCodec codec, ArchiveWait archive)
    : IDisposable
{
    private readonly MutationCopier _copier = new(head, last, codec);

    /// <summary>Returns the next piece, with about <paramref name="bytes"/> uncompressed bytes and at least one mutation.</summary>
    /// <exception cref="InvalidOperationException">The log no longer has the next mutation.</exception>
    public async Task<BackupPiece> NextAsync(int bytes)
    {
        PooledBuffer piece = PooledBuffer.Rent(bytes);
        for (int raw = 0; raw < bytes && !_copier.IsAtEnd; raw += _copier.Slice.Length)
        {
            await archive.UntilLoadedAsync(() => reading.Use(TakeOrRequest));
            _copier.Write(piece);
        }

        if (_copier.IsAtEnd)
            _copier.End(piece);
        return new BackupPiece { Bytes = piece, Sent = _copier.Count, Done = _copier.IsAtEnd };
    }

    public void Dispose() => _copier.Dispose();

    /// <summary>Takes the mutations under the same lock that finds them loaded, because they can be evicted again.</summary>
    /// <returns>The copy if it is still loading them.</returns>
    private ShardCopy[] TakeOrRequest(ShardCopy copy)
    {
        long next = _copier.Position.Offset + 1;
        if (copy.Log.Holds(next))
            return _copier.TryTake(copy.Log) ? [] : [copy];
        throw new InvalidOperationException(
            $"The log of shard {copy.Shard} on silo {copy.Name.Silo} no longer has the mutations from offset {next}. " +
            "Start again with a full backup.");
    }
}
