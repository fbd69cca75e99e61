using Grid.Client;
using Grid.Formats.Collections;
using Grid.Server.Clusters;

namespace Grid.Server.Transfer;

/// <summary>The destination of an import.</summary>
internal interface IImportTarget
{
    /// <summary>Announces that the entries written from now on may be read back.</summary>
    void ExpectReads()
    {
    }

    /// <summary>Writes a string. A null expiry means that it never expires.</summary>
    ValueTask SetAsync(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, DateTimeOffset? expiry, CancellationToken cancellation);

    /// <summary>Writes the next encoded piece of a collection. The previous one must have been acknowledged.</summary>
    ValueTask LoadAsync(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> piece, CancellationToken cancellation);

    /// <summary>Discards the pieces of an unfinished load.</summary>
    ValueTask UnloadAsync(string keyspace, byte[] key, long load, CancellationToken cancellation) => default;

    /// <summary>Reads the encoded piece of a collection that follows the given number of items, or null if there is none.</summary>
    ValueTask<byte[]?> ReadPieceAsync(string keyspace, ReadOnlySpan<byte> key, long rank, CancellationToken cancellation);

    /// <summary>Deletes an entry if it exists.</summary>
    ValueTask DeleteAsync(string keyspace, ReadOnlySpan<byte> key, CancellationToken cancellation);

    /// <summary>Reads a string.</summary>
    ValueTask<GridEntry<byte[]>> GetAsync(string keyspace, ReadOnlySpan<byte> key, CancellationToken cancellation);

    /// <summary>Lists the keys.</summary>
    IAsyncEnumerable<ReadOnlyMemory<byte>> KeysAsync(string keyspace, CancellationToken cancellation);
}

/// <summary>Writes imported entries to a cluster.</summary>
/// <param name="grid">The cluster.</param>
/// <param name="durability">The durability of the writes, or null for the client's default.</param>
/// <param name="definitions">Knows the keyspaces whose default time to live must be removed from entries that had no expiry.</param>
internal class GridTarget(IGrid grid, Durability? durability, DefinitionRestorer? definitions = null) : IImportTarget
{
    private readonly Dictionary<string, IKeyspace> _keyspaces = new(StringComparer.Ordinal);

    /// <summary>Receives the acknowledged entries, or null.</summary>
    public ImportUndo? Undo { get; init; }

    protected CallOptions Options { get; } = new() { Durability = durability };

    public virtual ValueTask SetAsync(
        string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, DateTimeOffset? expiry, CancellationToken cancellation)
    {
        IKeyspace target = Keyspace(keyspace);
        SetOptions options = expiry is { } at ? SetOptions.ExpireAt(at) : default;
        ValueTask write = Undo is null
            ? Done(target.SetAsync(key, value, options, Options, cancellation))
            : Undo.RecordString(keyspace, key, target.SetAsync(key, value, options, Options, cancellation));
        return expiry is null && HasDefaultTimeToLive(keyspace) ? PersistAfterAsync(write, target, key.ToArray(), cancellation) : write;
    }

    public virtual ValueTask LoadAsync(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> piece, CancellationToken cancellation)
    {
        IKeyspace target = Keyspace(keyspace);
        ValueTask write = Undo is not null && CollectionPiece.Read(piece).IsLast
            ? Undo.RecordCollectionAsync(keyspace, target.LoadPieceAsync(key, piece, Options, cancellation))
            : Done(target.LoadPieceAsync(key, piece, Options, cancellation));
        return HasDefaultTimeToLive(keyspace) && CollectionPiece.Read(piece) is { IsLast: true, ExpiryUnixMs: 0 }
            ? PersistAfterAsync(write, target, key.ToArray(), cancellation)
            : write;
    }

    public ValueTask UnloadAsync(string keyspace, byte[] key, long load, CancellationToken cancellation) =>
        Keyspace(keyspace).UnloadAsync(key, load, cancellation);

    public ValueTask<byte[]?> ReadPieceAsync(string keyspace, ReadOnlySpan<byte> key, long rank, CancellationToken cancellation) =>
        Keyspace(keyspace).ReadPieceAsync(key, rank, cancellation);

    public ValueTask DeleteAsync(string keyspace, ReadOnlySpan<byte> key, CancellationToken cancellation) =>
        Done(Keyspace(keyspace).DeleteAsync(key, Options, cancellation));

    public ValueTask<GridEntry<byte[]>> GetAsync(string keyspace, ReadOnlySpan<byte> key, CancellationToken cancellation) =>
        Keyspace(keyspace).GetEntryAsync(key, cancellationToken: cancellation);

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> KeysAsync(string keyspace, [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken cancellation)
    {
        await foreach (ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> found in Keyspace(keyspace).ScanAsync(new ScanOptions { KeysOnly = true }, cancellationToken: cancellation))
            yield return found.Key;
    }

    private static async ValueTask Done<T>(ValueTask<T> call) => await call;

    private bool HasDefaultTimeToLive(string keyspace) => definitions?.HasDefaultTimeToLive(keyspace) == true;

    private async ValueTask PersistAfterAsync(ValueTask write, IKeyspace keyspace, byte[] key, CancellationToken cancellation)
    {
        await write;
        await keyspace.PersistAsync(key, Options, cancellation);
    }

    protected IKeyspace Keyspace(string name)
    {
        if (!_keyspaces.TryGetValue(name, out IKeyspace? keyspace))
            _keyspaces.Add(name, keyspace = grid.GetKeyspace(name));
        return keyspace;
    }
}
