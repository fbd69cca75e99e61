using System.Collections;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Client.Serialization;
using Grid.EntityFrameworkCore.Mapping;
using Grid.EntityFrameworkCore.Values;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>Finds the values that the code of their class can have changed between the writer and the silo. Thread-safe.</summary>
internal sealed class ClassCheck<TKey, TEntity>(IEntityType type, EntityCodec<TKey, TEntity> codec)
    where TKey : notnull
    where TEntity : class
{
    private readonly bool _hasAccessorCode = type.WithNested()
        .SelectMany(static nested => nested.ClrType.GetProperties()).Any(static property => property.CanWrite && property.HasCode());

    private readonly IPropertyBase[] _formatted = [.. type.StoredMembers().Where(ClassMembers.IsFormatted)];

    private readonly Lazy<bool> _worksWithoutModel = new(static () => EntityJson.RoundTrips(typeof(TEntity)));

    /// <summary>Returns the reason why a value is not known to have what its writer has set, or null.</summary>
    /// <param name="value">The value as it was sent.</param>
    /// <param name="current">The value that it replaces, which is empty if there is none.</param>
    public string? FindProblem(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current)
    {
        if (_formatted.Length > 0 && JsonMembers.IsObject(value))
        {
            TEntity after = codec.ReadChange(value, current);
            TEntity? before = current.IsEmpty ? null : codec.Read(current);
            if (Array.Find(_formatted, member => !(before is null ? member.IsDefaultIn(after) : member.IsSameIn(before, after))) is { } set)
                return $"a [JsonConverter] can have changed {set.FullName()}. {ContextCheck.Remedy}";
        }

        return _hasAccessorCode && (FindAltered(current) ?? FindAltered(value)) is { } altered
            ? $"a getter or setter changes {altered.FullName()} when the entity is serialized. {ContextCheck.Remedy}"
            : null;
    }

    /// <summary>Reads and writes a value through its properties, as a client without the model does.</summary>
    private IPropertyBase? FindAltered(ReadOnlySpan<byte> value)
    {
        bool hasContract = codec.Values is JsonForm<TEntity> && JsonMembers.IsObject(value);
        if (value.IsEmpty || (hasContract && !_worksWithoutModel.Value))
            return null;
        TEntity sent = codec.Read(value);
        byte[] rewritten = hasContract
            ? JsonSerializer.SerializeToUtf8Bytes(JsonForm<TEntity>.Shared.Read(value), JsonSettings.Options)
            : codec.Write(sent);
        TEntity returned = codec.ReadChange(rewritten, value);
        return type.StoredMembers().FirstOrDefault(member => !member.IsSameIn(sent, returned));
    }
}

/// <summary>Finds the members that make a class more than a plain row.</summary>
internal static class ClassMembers
{
    /// <summary>Returns whether a property has an accessor that the compiler has not generated.</summary>
    public static bool HasCode(this PropertyInfo property) =>
        !Array.TrueForAll(property.GetAccessors(nonPublic: true), CodeReader.IsGenerated);

    /// <summary>Returns whether the application gives a number, a time or a text its own format, which can drop a part of it.</summary>
    public static bool IsFormatted(IPropertyBase member) => member.NestedType()?.StoredMembers().Any(IsFormatted)
        ?? ((Nullable.GetUnderlyingType(member.ClrType) ?? member.ClrType) is { Namespace: nameof(System), IsEnum: false, IsArray: false }
            && member.PropertyInfo?.GetCustomAttribute<JsonConverterAttribute>()?.ConverterType?.IsApplicationCode() is true);

    /// <summary>Returns the private collections that neither the model maps nor the application excludes, such as domain events.</summary>
    public static IEnumerable<FieldInfo> UnmappedCollections(ITypeBase type) =>
        from owner in type.ClrType.ApplicationTypes()
        from field in owner.GetFields(CodeReader.Declared)
        where !field.IsPublic && !field.IsGenerated()
        where field.FieldType != typeof(string) && field.FieldType.IsAssignableTo(typeof(IEnumerable))
        where !type.GetMembers().Any(member => member.FieldInfo?.HasSameMetadataDefinitionAs(field) is true)
        let property = owner.GetProperty(field.Name.TrimStart('_'), CodeReader.Declared | BindingFlags.IgnoreCase)
        where !field.IsDefined(typeof(NonSerializedAttribute)) && !((MemberInfo?)property ?? field).IsDefined(typeof(JsonIgnoreAttribute))
        select field;

    /// <exception cref="NotSupportedException">The collection has elements.</exception>
    public static void DemandEmpty(FieldInfo collection, object instance)
    {
        if ((collection.GetValue(instance) as IEnumerable)?.Cast<object>().Any() is true)
        {
            throw new NotSupportedException(
                $"{instance.GetType().Name}.{collection.Name} has elements, such as domain events, which its row does not store. "
                + $"{ContextCheck.Remedy}. If they may be lost, add [NonSerialized] to the field.");
        }
    }
}
