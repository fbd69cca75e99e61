using Grid.Client.Commands;
using Grid.Formats.Collections;

namespace Grid.Client;

/// <summary>Provides the collections of a keyspace.</summary>
/// <remarks>
/// A collection uses the options and the serializer of the keyspace object. Getting a collection sends no request. For a typed keyspace,
/// start from <see cref="IKeyspace{TKey, TValue}.Bytes"/>.
/// </remarks>
public static class GridCollectionExtensions
{
    /// <summary>Returns the hash with a key.</summary>
    /// <typeparam name="TField">The type of the fields.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key, from 1 byte to 64 KiB.</param>
    public static GridHash<TField, TValue> GetHash<TField, TValue>(this IKeyspace keyspace, GridKey key)
        where TField : notnull => new(ClusterChannel.Of(keyspace), key);

    /// <summary>Returns the list with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key, from 1 byte to 64 KiB.</param>
    public static GridList<T> GetList<T>(this IKeyspace keyspace, GridKey key) =>
        new(ClusterChannel.Of(keyspace), key);

    /// <summary>Returns the set with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key, from 1 byte to 64 KiB.</param>
    public static GridSet<T> GetSet<T>(this IKeyspace keyspace, GridKey key)
        where T : notnull => new(ClusterChannel.Of(keyspace), key);

    /// <summary>Returns the sorted set with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key, from 1 byte to 64 KiB.</param>
    public static GridSortedSet<T> GetSortedSet<T>(this IKeyspace keyspace, GridKey key)
        where T : notnull => new(ClusterChannel.Of(keyspace), key);

    /// <summary>Returns the geospatial set with a key.</summary>
    /// <typeparam name="T">The type of the members.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key, from 1 byte to 64 KiB.</param>
    public static GridGeoSet<T> GetGeoSet<T>(this IKeyspace keyspace, GridKey key)
        where T : notnull => new(ClusterChannel.Of(keyspace), key);

    /// <summary>Returns the HyperLogLog with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key, from 1 byte to 64 KiB.</param>
    public static GridHyperLogLog<T> GetHyperLogLog<T>(this IKeyspace keyspace, GridKey key)
        where T : notnull => new(ClusterChannel.Of(keyspace), key);

    /// <summary>Returns the stream with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key, from 1 byte to 64 KiB.</param>
    public static GridStream<T> GetStream<T>(this IKeyspace keyspace, GridKey key) =>
        new(ClusterChannel.Of(keyspace), key);

    /// <summary>Reads the type of an entry.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="key">The key, from 1 byte to 64 KiB.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The type, or null if the entry does not exist.</returns>
    public static ValueTask<EntryType?> GetEntryTypeAsync(
        this IKeyspace keyspace, GridKey key, CallOptions options = default, CancellationToken cancellationToken = default) =>
        ClusterChannel.Of(keyspace).SendAsync(
            CommandEffect.Read, key.Bytes, CommandBuilder.Start("TYPE"u8).Add(key.Span), Replies.TypeName, null, options, cancellationToken);
}
