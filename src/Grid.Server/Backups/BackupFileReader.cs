using System.Security.Cryptography;
using Grid.Client;
using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Server.Backups.Stores;

namespace Grid.Server.Backups;

/// <summary>Reads a shard's backup files sequentially and verifies them against the manifest.</summary>
internal sealed class BackupFileReader(BackupDirectory directory, Action<long> onBytes)
{
    private const int PieceBytes = 128 << 10;

    /// <summary>Reads an entire file and verifies its checksum.</summary>
    /// <exception cref="BackupException">The file does not match the manifest.</exception>
    public Task CheckAsync(BackupFile file, CancellationToken cancellation) => ReadAsync(file, static _ => { }, static () => { }, static () => default, cancellation);

    /// <summary>Reads the shard's checkpoint.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="handler">Receives the contents.</param>
    /// <param name="between">Called between chunks so that the caller can apply backpressure.</param>
    /// <param name="cancellation">Cancels the read.</param>
    /// <exception cref="BackupException">The file does not match the manifest.</exception>
    public async Task ReadBaseAsync(ShardBackup shard, ISnapshotHandler handler, Func<ValueTask> between, CancellationToken cancellation)
    {
        using SnapshotReader reader = new(handler, new SnapshotReaderOptions { KeyBytesMax = GridLimits.KeyBytesMax, ValueBytesMax = GridLimits.ValueBytesMax });
        await ReadAsync(shard.Files[0], reader.Feed, reader.Complete, between, cancellation);
    }

    /// <summary>Reads the mutation file at the given index in the shard's file list.</summary>
    /// <exception cref="BackupException">The file does not match the manifest.</exception>
    public async Task ReadMutationsAsync(ShardBackup shard, int index, OnFileMutation onMutation, Func<ValueTask> between, CancellationToken cancellation)
    {
        BackupFile file = shard.Files[index];
        using MutationFileReader reader = new(onMutation);
        await ReadAsync(file, reader.Feed, reader.Complete, between, cancellation);
        MutationFileHead expected = new(shard.Shard, shard.Lineage, shard.Files[index - 1].Position());
        if (reader.Head != expected || reader.Position != file.Position())
            throw new BackupException(
                $"{file.Name} contains the mutations of shard {reader.Head?.Shard} from {reader.Head?.After} to {reader.Position}, not of " +
                $"shard {shard.Shard} from {expected.After} to {file.Position()}, or belongs to another cluster");
    }

    private async Task ReadAsync(BackupFile file, Action<ReadOnlySpan<byte>> feed, Action complete, Func<ValueTask> between, CancellationToken cancellation)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        try
        {
            long length = 0;
            int readBytes = directory.Store.IsLocal ? PieceBytes : IBackupStore.PartBytes;
            await foreach (ArraySegment<byte> read in directory.ReadPiecesAsync(file.Name, readBytes, cancellation))
            {
                length += read.Count;
                hash.AppendData(read);
                feed(read);
                await between();
                onBytes(read.Count);
            }

            if (length != file.Bytes)
                throw new BackupException($"{file.Name} is corrupt: it has {length} bytes instead of {file.Bytes}");
            if (Convert.ToHexStringLower(hash.GetHashAndReset()) != file.Sha256)
                throw new BackupException($"{file.Name} is corrupt: checksum mismatch");
            complete();
        }
        catch (Exception corrupt) when (corrupt is PayloadException or MalformedException)
        {
            throw new BackupException($"{file.Name} is corrupt: {corrupt.Message.TrimEnd('.')}", corrupt);
        }
    }
}
