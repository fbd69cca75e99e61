using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using System.Text.Json;
using Grid.Client.Queries;
using Grid.Client.Queries.Linq;
using Grid.Formats.Queries;

namespace Grid.Client;

/// <summary>Finds a keyspace's entries by their contents, and manages the indexes that speed this up.</summary>
public static class GridQueryExtensions
{
    /// <summary>Starts a query on the keyspace's JSON values and hashes. It needs the permissions to read and scan.</summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="json">The options that name the stored members. Pass them only if the keyspace has a custom serializer.</param>
    /// <param name="options">The options of each request. The timeout applies to each request, not to the whole query.</param>
    /// <exception cref="NotSupportedException">The values are not stored as JSON.</exception>
    [RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
    [RequiresDynamicCode(ReflectionSupport.QueryReason)]
    public static GridQuery<TKey, TValue> Query<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace, JsonSerializerOptions? json = null, CallOptions options = default)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        QuerySource<TKey, TValue> source = new(keyspace, json, options);
        return new GridQuery<TKey, TValue>(source, source.StartQuery());
    }

    /// <summary>
    /// Creates an index unless it exists, and waits until it is built. Writes and queries continue meanwhile. It needs any permission on
    /// the keyspace if the same index exists, and otherwise the permission to administer it.
    /// </summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <typeparam name="TMembers">The type of the selector's result.</typeparam>
    /// <param name="keyspace">The keyspace. It can have up to 16 indexes.</param>
    /// <param name="members">
    /// Selects or computes a value, or up to eight as an anonymous object. One can be a list, whose elements are indexed, or select a value
    /// from each element, as in <c>order.Lines.Select(line => line.Sku)</c>.
    /// </param>
    /// <param name="json">The options that name the stored members. Pass them only if the keyspace has a custom serializer.</param>
    /// <param name="cancellationToken">Stops waiting. The index is still built.</param>
    /// <exception cref="NotSupportedException">A member cannot be indexed, or the values are not stored as JSON.</exception>
    [RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
    [RequiresDynamicCode(ReflectionSupport.QueryReason)]
    public static ValueTask<KeyspaceIndex> CreateIndexAsync<TKey, TValue, TMembers>(
        this IKeyspace<TKey, TValue> keyspace,
        Expression<Func<TValue, TMembers>> members,
        JsonSerializerOptions? json = null,
        CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        IndexDefinition definition = Translate(keyspace, members, json);
        return new KeyspaceIndexes(keyspace.Bytes).CreateAsync(definition, cancellationToken);
    }

    /// <summary>
    /// Creates an index in which no two entries can have the same value, unless it exists, and waits until the existing entries have been
    /// checked. A write that would create a duplicate then throws <see cref="GridDuplicateException"/>. An entry with a null member is
    /// exempt.
    /// </summary>
    /// <remarks>
    /// A write that gives an entry a new value asks every shard of the keyspace. The method needs any permission on the keyspace if the
    /// same index exists, and otherwise the permissions to read, scan and administer it.
    /// </remarks>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <typeparam name="TMembers">The type of the selector's result.</typeparam>
    /// <param name="keyspace">The keyspace. It can have up to 16 indexes.</param>
    /// <param name="members">Selects or computes a value, or up to eight as an anonymous object. None can be a list.</param>
    /// <param name="json">The options that name the stored members. Pass them only if the keyspace has a custom serializer.</param>
    /// <param name="cancellationToken">
    /// Stops waiting. The index may then check writes, but is not ready until the method is called again.
    /// </param>
    /// <exception cref="GridDuplicateException">Existing entries have duplicates. The index remains as a plain index.</exception>
    /// <exception cref="NotSupportedException">A member cannot be indexed, or the values are not stored as JSON.</exception>
    [RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
    [RequiresDynamicCode(ReflectionSupport.QueryReason)]
    public static ValueTask<KeyspaceIndex> CreateUniqueIndexAsync<TKey, TValue, TMembers>(
        this IKeyspace<TKey, TValue> keyspace,
        Expression<Func<TValue, TMembers>> members,
        JsonSerializerOptions? json = null,
        CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        IndexDefinition definition = Translate(keyspace, members, json) with { Unique = new Uniqueness() };
        return definition.IsValid
            ? new KeyspaceIndexes(keyspace.Bytes).CreateAsync(definition, cancellationToken)
            : throw new NotSupportedException($"A unique index cannot have a list, as '{members}' does. Store each element as an entry.");
    }

    /// <summary>Drops an index. It needs the permission to administer the keyspace.</summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="name">The index's <see cref="KeyspaceIndex.Name"/>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>False if there was no such index.</returns>
    public static ValueTask<bool> DropIndexAsync<TKey, TValue>(this IKeyspace<TKey, TValue> keyspace, string name, CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        ArgumentNullException.ThrowIfNull(name);
        return new KeyspaceIndexes(keyspace.Bytes).DropAsync(name, cancellationToken);
    }

    /// <summary>Lists the keyspace's indexes. It needs any permission on the keyspace.</summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public static ValueTask<IReadOnlyList<KeyspaceIndex>> GetIndexesAsync<TKey, TValue>(
        this IKeyspace<TKey, TValue> keyspace, CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        return new KeyspaceIndexes(keyspace.Bytes).ListAsync(cancellationToken);
    }

    [RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
    [RequiresDynamicCode(ReflectionSupport.QueryReason)]
    private static IndexDefinition Translate<TKey, TValue>(
        IKeyspace<TKey, TValue> keyspace, LambdaExpression members, JsonSerializerOptions? json)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(members);
        ArgumentNullException.ThrowIfNull(keyspace);
        Translator translator = new QuerySource<TKey, TValue>(keyspace, json, default).Translator;
        return IndexColumns.Translate(translator, Inliner.Apply(members, QuerySource<TKey, TValue>.Value));
    }
}

/// <summary>An index of a keyspace, as the primaries report it.</summary>
/// <param name="Name">The JSON names of its members, such as <c>customer,placed</c>, or <c>lines[].sku</c> for those of a list.</param>
/// <param name="IsReady">Whether every primary has built it and, if it is unique, the existing entries have been checked.</param>
/// <param name="Items">The number of items: one for each entry, or for each distinct element of its list.</param>
/// <param name="Bytes">The memory that it uses on the primaries.</param>
public sealed record KeyspaceIndex(string Name, bool IsReady, long Items, long Bytes)
{
    /// <summary>Gets a value indicating whether the index rejects writes that would create a duplicate.</summary>
    public bool IsUnique { get; init; }
}
