using System.Reflection;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.Serialization;

/// <summary>Finds the members of a type that its JSON contract may not restore, whatever their values.</summary>
internal static class JsonLosses
{
    /// <summary>Returns a message with the first loss in a type or its members and how to fix it, or null if there is none.</summary>
    /// <remarks>Its verdict selects the formats of keys and entities, so it must never change.</remarks>
    public static string? Find(JsonTypeInfo type) => Find(type, []);

    private static string? Find(JsonTypeInfo type, HashSet<Type> seen)
    {
        if (!seen.Add(type.Type))
            return null;
        if (type.Kind == JsonTypeInfoKind.Object && Nullable.GetUnderlyingType(type.Type) is { } underlying)
            return Find(type.Options.GetTypeInfo(underlying), seen);
        if (type.Kind is JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary)
            return type.ElementType is { } element ? Find(type.Options.GetTypeInfo(element), seen) : null;
        if (type.Kind != JsonTypeInfoKind.Object)
            return type.Type == typeof(object)
                ? "a value declared as object would lose its type. Declare the concrete type, or use [GenerateSerializer] and [Id(n)]."
                : null;
        if (type.PolymorphismOptions is null && (type.Type.IsAbstract || type.Type.IsInterface))
            return $"{type.Type.Name} is {(type.Type.IsInterface ? "an interface" : "abstract")}, so the concrete type is unknown when it is read. " +
                "Declare the derived types with [JsonDerivedType], or use a concrete type.";
        return OfMembers(type) ?? type.Properties
            .Where(static property => property.CustomConverter is null && (property.Get is not null || property.Set is not null))
            .Select(property => Find(type.Options.GetTypeInfo(property.PropertyType), seen))
            .FirstOrDefault(static loss => loss is not null);
    }

    private static string? OfMembers(JsonTypeInfo type)
    {
        HashSet<string> restored = new(StringComparer.OrdinalIgnoreCase);
        foreach (JsonPropertyInfo property in type.Properties.Where(static one => one is not { Set: null, AssociatedParameter: null }))
        {
            string?[] names = [(property.AttributeProvider as MemberInfo)?.Name, property.AssociatedParameter?.Name];
            restored.UnionWith(names.OfType<string>());
        }

        foreach (FieldInfo field in TypeFacts.FieldsOf(type.Type))
        {
            string name = TypeFacts.NameOf(field);
            if (restored.Contains(name) || IsLeftOut(field, field.DeclaringType!, name))
                continue;
            return $"{type.Type.Name}.{name} would be lost: it has no public setter and no matching constructor parameter. " +
                $"{Remedy(type.Type.Name)} To exclude it, use [JsonIgnore].";
        }

        return null;
    }

    private static string Remedy(string type) => $"Add one, or add [GenerateSerializer] to {type} and [Id(n)] to its members.";

    /// <summary>Returns whether a field is explicitly excluded or is a delegate.</summary>
    private static bool IsLeftOut(FieldInfo field, Type owner, string name) =>
        field.IsDefined(typeof(NonSerializedAttribute))
        || typeof(Delegate).IsAssignableFrom(field.FieldType)
        || field.IsDefined(typeof(JsonIgnoreAttribute))
        || owner.GetProperty(name, TypeFacts.Declared | BindingFlags.IgnoreCase)?.IsDefined(typeof(JsonIgnoreAttribute)) == true;
}
