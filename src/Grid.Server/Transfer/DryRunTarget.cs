using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Microsoft.Win32.SafeHandles;

namespace Grid.Server.Transfer;

/// <summary>The destination of <c>grid import --dry-run</c>, which needs no cluster.</summary>
/// <remarks>
/// Discards the entries unless commands may read them back. In that case, it keeps the keys in memory and the values in a temporary file.
/// Not thread-safe.
/// </remarks>
internal sealed class DryRunTarget : IImportTarget, IDisposable
{
    private readonly Dictionary<string, Dictionary<byte[], Stored>> _keyspaces = new(StringComparer.Ordinal);
    private SafeFileHandle? _values;
    private long _length;

    public void ExpectReads() =>
        _values ??= File.OpenHandle(Path.GetTempFileName(), FileMode.Open, FileAccess.ReadWrite, FileShare.None, FileOptions.DeleteOnClose);

    public ValueTask SetAsync(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, DateTimeOffset? expiry, CancellationToken cancellation)
    {
        Dictionary<byte[], Stored> entries = Keyspace(keyspace);
        if (_values is not null)
            entries[key.ToArray()] = new Stored(Append(value), expiry, Pieces: null, Items: 0);
        return ValueTask.CompletedTask;
    }

    public ValueTask LoadAsync(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> piece, CancellationToken cancellation)
    {
        Dictionary<byte[], Stored> entries = Keyspace(keyspace);
        if (_values is null)
            return ValueTask.CompletedTask;
        CollectionPiece decoded = CollectionPiece.Read(piece);
        Stored stored = decoded.IsFirst ? new Stored(default, Expiry: null, Pieces: [], Items: 0) : entries[key.ToArray()];
        stored.Pieces![stored.Items] = Append(piece);
        entries[key.ToArray()] = stored with { Items = stored.Items + decoded.CountItems() };
        return ValueTask.CompletedTask;
    }

    public ValueTask<byte[]?> ReadPieceAsync(string keyspace, ReadOnlySpan<byte> key, long rank, CancellationToken cancellation) =>
        new(Keyspace(keyspace).GetValueOrDefault(key.ToArray()).Pieces is { } pieces && pieces.TryGetValue(rank, out Extent piece)
            ? Read(piece)
            : null);

    public ValueTask DeleteAsync(string keyspace, ReadOnlySpan<byte> key, CancellationToken cancellation)
    {
        Keyspace(keyspace).Remove(key.ToArray());
        return ValueTask.CompletedTask;
    }

    public ValueTask<GridEntry<byte[]>> GetAsync(string keyspace, ReadOnlySpan<byte> key, CancellationToken cancellation)
    {
        if (!Keyspace(keyspace).TryGetValue(key.ToArray(), out Stored stored))
            return default;
        return new(new GridEntry<byte[]>(true, Read(stored.Value), 1, stored.Expiry));
    }

    public IAsyncEnumerable<ReadOnlyMemory<byte>> KeysAsync(string keyspace, CancellationToken cancellation) =>
        Keyspace(keyspace).Keys.Select(static key => (ReadOnlyMemory<byte>)key).ToAsyncEnumerable();

    public void Dispose() => _values?.Dispose();

    /// <exception cref="ArgumentException">A cluster would reject the name.</exception>
    private Dictionary<byte[], Stored> Keyspace(string name)
    {
        if (_keyspaces.TryGetValue(name, out Dictionary<byte[], Stored>? entries))
            return entries;
        Checks.KeyspaceName(name);
        return _keyspaces[name] = new Dictionary<byte[], Stored>(ByteOrder.Instance);
    }

    private Extent Append(ReadOnlySpan<byte> bytes)
    {
        RandomAccess.Write(_values!, bytes, _length);
        _length += bytes.Length;
        return new Extent(_length - bytes.Length, bytes.Length);
    }

    private byte[] Read(Extent extent)
    {
        byte[] bytes = new byte[extent.Length];
        return RandomAccess.Read(_values!, bytes, extent.Offset) == bytes.Length
            ? bytes
            : throw new IOException("the temporary file of the dry run was truncated");
    }

    private readonly record struct Extent(long Offset, int Length);

    /// <summary>A string, or the pieces of a collection by the number of items before them.</summary>
    private readonly record struct Stored(Extent Value, DateTimeOffset? Expiry, Dictionary<long, Extent>? Pieces, long Items);
}
