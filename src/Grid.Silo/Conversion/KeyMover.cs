using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Silo.Conversion;

/// <summary>One run that moves every key of a frozen keyspace to the shard that the run's placement gives it.</summary>
/// <remarks>
/// A key is deleted only after its new shard has stored all of it durably, so some shard always has it. The run keeps no progress: a key
/// in the wrong shard has yet to move, and moving it replaces any equal copy. A run can therefore stop at any step, and the next one can
/// have either direction.
/// </remarks>
/// <param name="shards">Sends the commands.</param>
/// <param name="token">The token that the silos know for this run.</param>
internal sealed class KeyMover(IShardCaller shards, string token)
{
    private const string List = "GRID.RELOCATE.LIST";
    private const string Read = "GRID.RELOCATE.READ";

    private long _movedKeys;

    public int ShardsAtATime { get; init; } = 16;

    /// <summary>The number of keys that this run has moved.</summary>
    public long MovedKeys => Interlocked.Read(ref _movedKeys);

    /// <summary>Waits until the writes from before the freeze are applied and durable in every shard.</summary>
    /// <exception cref="GridException">A shard failed.</exception>
    public Task PrepareAsync(CancellationToken cancellation) => Task.WhenAll(
        Enumerable.Range(0, shards.ShardCount).Select(shard => CallAsync(shard, "GRID.RELOCATE.BEGIN", static _ => { }, cancellation)));

    /// <summary>Moves all keys. <see cref="PrepareAsync"/> must have completed.</summary>
    /// <exception cref="GridCommandException">A key cannot be moved.</exception>
    /// <exception cref="GridException">A shard failed, and another run can succeed.</exception>
    public Task MoveAsync(CancellationToken cancellation)
    {
        ParallelOptions options = new() { MaxDegreeOfParallelism = ShardsAtATime, CancellationToken = cancellation };
        return Parallel.ForAsync(0, shards.ShardCount, options, EmptyAsync);
    }

    private static long ReadListing(byte[] reply, List<MisplacedKey> keys)
    {
        RespReader reader = new(reply);
        long count = reader.Read().Elements / 2;
        long cursor = reader.Read().Number;
        for (int i = 0; i < count; i++)
            keys.Add(new MisplacedKey((int)reader.Read().Number, reader.Read().Text.ToArray()));
        return cursor;
    }

    /// <summary>Returns the pieces in a reply with their shards, and advances the position past them.</summary>
    private static List<(int Target, byte[] Piece)> ReadPieces(byte[] reply, List<MisplacedKey> keys, ref Position position)
    {
        List<(int, byte[])> pieces = [];
        RespReader reader = new(reply);
        for (long left = reader.Read().Elements; left > 0; left--)
        {
            RespValue value = reader.Read();
            if (value.IsNull)
            {
                position = new Position(position.Index + 1);
                continue;
            }

            CollectionPiece piece = CollectionPiece.ReadMoved(value.Text);
            if (position.Rank != 0 && piece.Version != position.Version)
                throw new GridUnavailableException("A collection changed while it was being moved.");
            pieces.Add((keys[position.Index].Target, value.Text.ToArray()));
            position = piece.IsLast ? new Position(position.Index + 1) : new Position(position.Index, piece.TotalItems, piece.Version);
        }

        return pieces;
    }

    /// <summary>Moves the keys that one shard must give up, a page at a time.</summary>
    private async ValueTask EmptyAsync(int shard, CancellationToken cancellation)
    {
        long cursor = 0;
        do
        {
            List<MisplacedKey> keys = [];
            cursor = ReadListing(await CallAsync(shard, List, command => command.Add(cursor), cancellation), keys);
            if (keys.Count == 0)
                continue;
            await CopyAsync(shard, keys, cancellation);
            await CallAsync(shard, "GRID.RELOCATE.DROP", command => keys.ForEach(misplaced => command.Add(misplaced.Key)), cancellation);
            Interlocked.Add(ref _movedKeys, keys.Count);
        }
        while (cursor != 0);
    }

    /// <summary>It needs no <see cref="LoadWindow{TWrite}"/>, because it waits for each read's pieces before it reads more.</summary>
    private async Task CopyAsync(int shard, List<MisplacedKey> keys, CancellationToken cancellation)
    {
        for (Position position = default; position.Index < keys.Count;)
        {
            List<MisplacedKey> rest = keys[position.Index..];
            long rank = position.Rank;
            byte[] reply = await CallAsync(
                shard,
                Read,
                command =>
                {
                    command.Add(rank);
                    rest.ForEach(misplaced => command.Add(misplaced.Key));
                },
                cancellation);
            await Task.WhenAll(ReadPieces(reply, keys, ref position)
                .GroupBy(static one => one.Target, static one => one.Piece)
                .Select(pieces => PutAsync(pieces.Key, [.. pieces], cancellation)));
        }
    }

    private Task<byte[]> PutAsync(int shard, List<byte[]> pieces, CancellationToken cancellation) =>
        CallAsync(shard, "GRID.RELOCATE.PUT", command => pieces.ForEach(piece => command.Add(piece)), cancellation);

    private async Task<byte[]> CallAsync(int shard, string name, Action<CommandWriter> addArguments, CancellationToken cancellation)
    {
        Durability durability = shards.HasDisks && name is not (List or Read) ? Durability.Persisted : Durability.Replicated;
        Task<byte[]> call;
        PooledBuffer command = PooledBuffer.Rent(4096);
        try
        {
            addArguments(new CommandWriter(command).Add(name).Add(token));
            call = shards.CallAsync(shard, command.Span, durability, cancellation);
        }
        finally
        {
            command.Release();
        }

        byte[] reply = await call;
        if (reply[0] != (byte)RespType.Error)
            return reply;
        string[] error = Encoding.UTF8.GetString(new RespReader(reply).Read().Text).Split(' ', 2);
        string reason = $"Shard {shard} cannot move keys: {error[^1]}.";
        throw error[0] switch
        {
            "FENCED" or "TRYAGAIN" => new GridUnavailableException(reason),
            "OOM" => new GridOverloadedException(reason),
            _ => new GridCommandException(error[0], reason),
        };
    }

    private readonly record struct MisplacedKey(int Target, byte[] Key);

    /// <summary>The next piece to read. If it is not the first of its key, the entry must still have the version.</summary>
    private readonly record struct Position(int Index, long Rank = 0, ulong Version = 0);
}
