using Grid.Client;
using Grid.Client.Commands;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>Writes only the entries whose keys are absent, to keyspaces that stay available.</summary>
/// <param name="grid">The cluster.</param>
/// <param name="durability">The durability of the writes, or null for the client's default.</param>
/// <param name="onSkipped">Receives the keyspace of an entry that was not added, and the error if a unique index refused it.</param>
internal sealed class MissingEntryTarget(IGrid grid, Durability? durability, Action<string, GridException?> onSkipped)
    : GridTarget(grid, durability)
{
    private static readonly ReplyParser<bool> IsKept = new(static (ref RespReader reply, object? _) => reply.Read().IsNull);

    public static CommandBuilder Command(scoped ReadOnlySpan<byte> key, scoped ReadOnlySpan<byte> piece) =>
        CommandBuilder.Start("GRID.LOAD"u8).Add(key).Add(piece).Add("NX"u8);

    public static byte[] PieceOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs) =>
        new CollectionPiece { Key = key, Items = value, ExpiryUnixMs = expiryUnixMs, IsFirst = true, IsLast = true }.ToArray();

    public override ValueTask SetAsync(
        string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, DateTimeOffset? expiry, CancellationToken cancellation) =>
        LoadAsync(keyspace, key, PieceOf(key, value, expiry?.ToUnixTimeMilliseconds() ?? 0), cancellation);

    public override ValueTask LoadAsync(
        string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> piece, CancellationToken cancellation) =>
        CountAsync(keyspace, ClusterChannel.Of(Keyspace(keyspace))
            .SendAsync(CommandEffect.Write, key, Command(key, piece), IsKept, state: null, Options, cancellation));

    private async ValueTask CountAsync(string keyspace, ValueTask<bool> isKept)
    {
        try
        {
            if (await isKept)
                onSkipped(keyspace, null);
        }
        catch (GridDuplicateException duplicate)
        {
            onSkipped(keyspace, duplicate);
        }
    }
}
