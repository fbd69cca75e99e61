using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Mapping;

/// <summary>A concurrency token of an entity, or of an owned or complex type in its row. Immutable.</summary>
/// <param name="path">The members that lead from the entity to the object with the token.</param>
/// <param name="column">The token.</param>
internal sealed class ConcurrencyToken(IPropertyBase[] path, IProperty column)
{
    public bool IsGenerated => column.ValueGenerated.HasFlag(ValueGenerated.OnUpdate);

    public static IEnumerable<ConcurrencyToken> AllOf(ITypeBase type, params IPropertyBase[] path) => type.StoredMembers().SelectMany(member =>
        member is IProperty { IsConcurrencyToken: true } column ? [new ConcurrencyToken(path, column)]
        : member.NestedType() is { } nested && !member.IsCollection ? AllOf(nested, [.. path, member])
        : []);

    /// <summary>Returns whether two entities have the same token. One that lacks the nested object has none to compare.</summary>
    public bool IsSameIn(object first, object second) =>
        OwnerIn(first) is not { } one || OwnerIn(second) is not { } other || column.IsSameIn(one, other);

    public bool IsUnsetIn(object entity) => ValueIn(entity) is var value && (Equals(value, column.Sentinel) || value is byte[] { Length: 0 });

    /// <summary>Any column can be a token, such as a balance, so only timestamps and version numbers are known never to decrease.</summary>
    public bool IsOlderIn(object first, object second)
    {
        bool isAscending = column.ClrType == typeof(DateTime) || column.ClrType == typeof(DateTimeOffset)
            || (column.ClrType.IsPrimitive && column.Name.Contains("version", StringComparison.OrdinalIgnoreCase));
        return isAscending && Comparer<object>.Default.Compare(ValueIn(first), ValueIn(second)) < 0;
    }

    public string DescribeStale() => $"The concurrency token {column.Name} is stale, because it differs from the row's. "
        + "Read the entry again. To overwrite it or to set a new token, use UpdateAsync.";

    private object? OwnerIn(object entity) =>
        path.Aggregate((object?)entity, static (owner, member) => owner is null ? null : member.ValueIn(owner));

    private object? ValueIn(object entity) => OwnerIn(entity) is { } owner ? column.ValueIn(owner) : null;
}
