using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Storage;

namespace Grid.Commands.Transactions;

/// <summary>Strings that a call adds to one keyspace without opening an <see cref="Entry"/> for each. Not thread-safe.</summary>
/// <remarks>The call cannot read them and locks none, so they are only for a keyspace that a link is loading.</remarks>
internal sealed class NewStrings(Keyspace keyspace, int capacity)
{
    private readonly PooledBuffer _changes = PooledBuffer.Rent(capacity);

    public string Keyspace => keyspace.Name;

    /// <summary>The encoded changes.</summary>
    public ReadOnlySpan<byte> Changes => _changes.Span;

    public (long Bytes, int Entries) Growth { get; private set; }

    /// <summary>Adds a string whose expiry is on the store's clock.</summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiry)
    {
        keyspace.PrefetchSlot(KeyHash.Compute(key));
        new KeyChange { Kind = KeyChangeKind.Set, Keyspace = keyspace.Id, Key = key, ExpiryUnixMs = expiry, Body = value }.Write(_changes);
        Growth = (Growth.Bytes + Storage.Keyspace.BytesOf(key.Length, value.Length, expiry != 0), Growth.Entries + 1);
    }

    public void Release() => _changes.Release();
}
