using System.Security.Cryptography;
using System.Text;
using Grid.EntityFrameworkCore.Mapping;
using Grid.Formats.Operations;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Derives the rules that the primaries apply to a keyspace's writes from its entity type. Thread-safe.</summary>
internal sealed class EntityRules<TKey, TEntity>(
    EntityTable<TKey, TEntity> table, EntityCodec<TKey, TEntity> codec, Func<IEntityType, bool> hasKeyspace)
    : IRowRules
    where TKey : notnull
    where TEntity : class
{
    /// <summary>The members whose intermediate values can decide whether another write succeeds.</summary>
    private readonly IPropertyBase[] _ordered = Array.FindAll(table.Members, IsOrdered);

    private readonly IEntityType[] _cascaded = table.Type.Cascades().Any() ? [.. table.Type.Dependents()] : [];

    public byte[] Model { get; } =
        SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', Describe(table.Type).Order(StringComparer.Ordinal))));

    /// <remarks>Tables without keyspaces have no unsaved writes to wait for, and no entries to evict.</remarks>
    public bool DeletesCascade => _cascaded.Any(hasKeyspace);

    public bool HasConcurrencyTokens => table.Tokens.Length > 0;

    public bool IsPartial(ReadOnlySpan<byte> value)
    {
        try
        {
            byte[] rewritten = codec.Write(codec.Read(value));
            return JsonMembers.IsObject(value) ? codec.Complete(value, rewritten) is not null : rewritten.Length > value.Length;
        }
        catch (Exception failure) when (IsInvalidValue(failure))
        {
            return false;
        }
    }

    public byte[]? Complete(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current)
    {
        try
        {
            return codec.Complete(value, current);
        }
        catch (Exception failure) when (IsInvalidValue(failure))
        {
            return null;
        }
    }

    /// <remarks>A binary value has no names, so only its length shows that its writer has another class.</remarks>
    public string? FindLoss(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current)
    {
        try
        {
            return JsonMembers.IsObject(value) || !IsPartial(value)
                || FindReset(table.Type, codec.Read(value), codec.Read(current)) is not { } name
                ? null
                : $"the value is from an older {typeof(TEntity).Name}, and would reset {name}. Write it with the current class, or use JSON";
        }
        catch (Exception failure) when (IsInvalidValue(failure))
        {
            return null;
        }
    }

    public bool CanCoalesce(ReadOnlySpan<byte> earlier, ReadOnlySpan<byte> later)
    {
        try
        {
            return _ordered.Length == 0 || HaveSameOrderedMembers(codec.Read(earlier), codec.Read(later));
        }
        catch (Exception failure) when (IsInvalidValue(failure))
        {
            return false;
        }
    }

    /// <summary>Serializers and the application's classes have their own exceptions.</summary>
    private static bool IsInvalidValue(Exception failure) => failure is not OutOfMemoryException;

    private static bool IsOrdered(IPropertyBase member) => member is IProperty property
        ? !property.IsPrimaryKey()
            && (property.IsUniqueIndex() || (property.IsConcurrencyToken && property.ValueGenerated != ValueGenerated.Never))
        : member.NestedType()!.StoredMembers().Any(IsOrdered);

    private static IEnumerable<string> Describe(IEntityType entity) => entity.WithNested()
        .SelectMany(static type => type.StoredMembers())
        .Select(static member => member is IProperty column ? $"{column.Name} {column.GetRelationalTypeMapping().StoreType}" : member.Name)
        .Append($"{entity.GetSchemaQualifiedTableName()} {entity.GetDeclaredQueryFilters().Count}");

    /// <summary>Returns a member that has changed to its default, or to the value that its class initializes it with.</summary>
    private static string? FindReset(ITypeBase type, object value, object current)
    {
        object? blank = type.ClrType.GetConstructor([])?.Invoke(null);
        return type.StoredMembers().Where(member => !member.IsSameIn(value, current)).Select(member => member.ValueIn(value) switch
        {
            var own when own is null || own.Equals(member.Sentinel) || (blank is not null && member.IsSameIn(value, blank)) => member.Name,
            { } own when member.NestedType() is { } nested && member.ValueIn(current) is { } old =>
                member.IsCollection ? member.Name : FindReset(nested, own, old),
            _ => null,
        }).FirstOrDefault(static name => name is not null);
    }

    private bool HaveSameOrderedMembers(TEntity earlier, TEntity later) =>
        Array.TrueForAll(_ordered, member => member.IsSameIn(earlier, later));
}
