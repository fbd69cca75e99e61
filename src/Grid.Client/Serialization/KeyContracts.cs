using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Grid.Client.Serialization;

/// <summary>The JSON contracts of normalized keys. They sort the members, and omit computed ones, nulls and declared defaults.</summary>
internal static class KeyContracts
{
    private static readonly JsonSerializerOptions Options = CreateOptions();

    /// <summary>Returns the contract of a key, or null unless it has a part of the application's own and JSON can store it.</summary>
    public static JsonTypeInfo<T>? Find<T>()
    {
        if (!HasCustomPart(typeof(T)))
            return null;
        try
        {
            return Options.GetTypeInfo(typeof(T)) is JsonTypeInfo<T> contract && JsonLosses.Find(contract) is null ? contract : null;
        }
        catch (Exception invalid) when (invalid is InvalidOperationException or NotSupportedException)
        {
            // The type has no valid contract, for example because two of its members have one name.
            return null;
        }
    }

    /// <summary>Returns whether a type or one of its type arguments is declared by the application.</summary>
    public static bool HasCustomPart(Type type) => KeyParts.IsCustom(type) || type.GenericTypeArguments.Any(HasCustomPart);

    /// <summary>A getter stays if its type has a field that is not stored, because that field could identify the key.</summary>
    private static bool IsComputed(JsonTypeInfo owner, JsonPropertyInfo property) =>
        property is { Get: not null, Set: null, AssociatedParameter: null }
        && KeyParts.FieldsOf(owner.Type).Length is > 0 and var fields && fields == owner.Properties.Count(IsStored);

    private static bool IsStored(JsonPropertyInfo property) =>
        property.Get is not null && (property.Set is not null || property.AssociatedParameter is not null);

    private static JsonSerializerOptions CreateOptions()
    {
        JsonSerializerOptions options = new(JsonSettings.Options)
        {
            TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { Normalize } },
        };
        options.MakeReadOnly();
        return options;
    }

    private static void Normalize(JsonTypeInfo contract)
    {
        if (contract.Kind != JsonTypeInfoKind.Object || Nullable.GetUnderlyingType(contract.Type) is not null)
            return;
        foreach (JsonPropertyInfo computed in contract.Properties.Where(property => IsComputed(contract, property)).ToArray())
            contract.Properties.Remove(computed);
        List<Action<object, object?>> omittedIfNull = [];
        JsonPropertyInfo[] sorted = [.. contract.Properties.OrderBy(static property => property.Name, StringComparer.Ordinal)];
        foreach ((int order, JsonPropertyInfo property) in sorted.Index())
        {
            property.Order = order;
            if (!IsStored(property) || property.IsRequired)
                continue;
            if (property.AssociatedParameter is { HasDefaultValue: true } parameter)
            {
                object? omitted = parameter.DefaultValue ?? DefaultOf(property.PropertyType);
                property.ShouldSerialize = (_, value) => !Equals(value, omitted);
                continue;
            }

            property.ShouldSerialize = static (_, value) => value is not null;
            if (property is { AssociatedParameter: null, IsSetNullable: true, Set: { } set })
                omittedIfNull.Add(set);
        }

        // An omitted member must be read as null, even if it has an initializer.
        if (omittedIfNull.Count > 0)
            contract.OnDeserializing += key => omittedIfNull.ForEach(set => set(key, null));
    }

    private static object? DefaultOf(Type type) =>
        type.IsValueType && Nullable.GetUnderlyingType(type) is null ? RuntimeHelpers.GetUninitializedObject(type) : null;
}
