using System.Buffers;
using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Server.Transfer;

namespace Grid.Server.Backups;

/// <summary>
/// One shard's mutations after a backup. A segment has those of all shards, but a restore reads each shard's several times, so they are
/// collected in a temporary file.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class ShardLog(ShardBackup backup, int? staging) : IDisposable
{
    private const int PieceBytes = 64 << 10;

    private readonly FileStream _spool = ScratchFile.CreateUnbuffered();

    /// <summary>The ID of the staging keyspace in the backup, or null if it has none.</summary>
    public int? Staging => staging;

    /// <summary>The position of the last mutation that was appended, or that of the backup.</summary>
    public LogPosition End { get; private set; } = backup.Position();

    /// <summary>Where <see cref="ReadAsync"/> ends.</summary>
    public ShardCut Cut { get; set; } = new(backup.Offset, []);

    /// <inheritdoc cref="ShardBackup.WallAheadMs"/>
    public long WallAheadMs { get; set; } = backup.WallAheadMs;

    /// <summary>Verifies and appends the next mutation file, and passes on the mutations that are newer than the backup.</summary>
    /// <exception cref="Formats.PayloadException">The file is corrupt.</exception>
    /// <exception cref="MalformedException">The file does not continue the log.</exception>
    public void Append(ReadOnlySpan<byte> file, OnFileMutation onMutation)
    {
        LogPosition? lastSkipped = null;
        using MutationFileReader reader = new((in mutation, at) =>
        {
            if (at.Offset > backup.Offset)
                onMutation(mutation, at);
            else
                lastSkipped = at;
        });
        reader.Feed(file);
        reader.Complete();
        if (reader.Position.Offset <= backup.Offset)
            return;
        MutationFileHead head = reader.Head!.Value;
        if (head.Shard != backup.Shard || head.Lineage != backup.Lineage || (lastSkipped ?? head.After) != End)
            throw new MalformedException($"its mutations do not continue shard {backup.Shard} at {End}");
        End = reader.Position;
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, file.Length);
        _spool.Write(length);
        _spool.Write(file);
    }

    /// <summary>Reads the mutations from the backup to the cut, and then one for each of the cut's decided transactions.</summary>
    /// <exception cref="BackupException">A mutation does not fit the data.</exception>
    public async Task ReadAsync(OnFileMutation onMutation, Func<ValueTask> between, CancellationToken cancellation)
    {
        byte[] piece = ArrayPool<byte>.Shared.Rent(PieceBytes);
        try
        {
            _spool.Position = 0;
            for (long read = backup.Offset; read < Cut.Offset;)
            {
                using MutationFileReader reader = new(PassOn);
                for (int left = BinaryPrimitives.ReadInt32LittleEndian(Take(piece, sizeof(int))); left > 0; left -= PieceBytes)
                {
                    cancellation.ThrowIfCancellationRequested();
                    reader.Feed(Take(piece, Math.Min(left, PieceBytes)));
                    await between();
                }

                reader.Complete();
                read = reader.Position.Offset;
            }

            foreach ((int index, byte[] changes) in Cut.Decided.Index())
            {
                Mutation commit = Mutation.Compound(keyspace: 0, routingHash: 0, changes, origin: default, result: 0, reply: []);
                onMutation(commit, new LogPosition(End.Epoch, Cut.Offset + 1 + index));
            }
        }
        catch (Exception invalid) when (invalid is Formats.PayloadException or MalformedException)
        {
            throw new BackupException($"the log of shard {backup.Shard} is invalid: {invalid.Message.TrimEnd('.')}", invalid);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(piece);
        }

        void PassOn(in Mutation mutation, LogPosition at)
        {
            if (at.Offset > backup.Offset && at.Offset <= Cut.Offset)
                onMutation(mutation, at);
        }
    }

    public void Dispose() => _spool.Dispose();

    private ReadOnlySpan<byte> Take(byte[] buffer, int count)
    {
        _spool.ReadExactly(buffer, 0, count);
        return buffer.AsSpan(0, count);
    }
}
