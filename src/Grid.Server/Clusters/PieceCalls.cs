using Grid.Client;
using Grid.Client.Commands;
using Grid.Formats.Commands;

namespace Grid.Server.Clusters;

/// <summary>Reads and writes a collection of any type as encoded <see cref="Formats.Collections.CollectionPiece"/> values.</summary>
internal static class PieceCalls
{
    private static readonly ReplyParser<byte[]?> Piece = new(
        static (ref RespReader reply, object? _) => reply.Read() is { IsNull: false } piece ? piece.Text.ToArray() : null);

    /// <summary>Returns the piece that starts at a rank, or null if there is no such item.</summary>
    public static ValueTask<byte[]?> ReadPieceAsync(this IKeyspace keyspace, ReadOnlySpan<byte> key, long rank, CancellationToken token) =>
        ClusterChannel.Of(keyspace).SendAsync(
            CommandEffect.Read, key, CommandBuilder.Start("GRID.PIECE"u8).Add(key).Add(rank), Piece, state: null, default, token);

    /// <summary>Writes the next piece from a <see cref="Formats.Collections.PieceBuilder"/>.</summary>
    public static ValueTask<byte[]?> LoadPieceAsync(
        this IKeyspace keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> piece, in CallOptions options, CancellationToken token) =>
        ClusterChannel.Of(keyspace).SendAsync(
            CommandEffect.Write, key, CommandBuilder.Start("GRID.LOAD"u8).Add(key).Add(piece), Piece, state: null, options, token);

    /// <summary>Frees the staged pieces of a load.</summary>
    public static async ValueTask UnloadAsync(this IKeyspace keyspace, byte[] key, long load, CancellationToken token)
    {
        CommandBuilder command = CommandBuilder.Start("GRID.UNLOAD"u8).Add(key).Add(load);
        await ClusterChannel.Of(keyspace).SendAsync(CommandEffect.Write, key, command, Replies.Flag, state: null, default, token);
    }
}
