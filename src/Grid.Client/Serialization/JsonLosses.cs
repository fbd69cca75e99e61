using System.Reflection;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Grid.Client.Serialization;

/// <summary>Detects state that a JSON round trip would silently lose. Runs once per type, before the first value is stored.</summary>
internal static class JsonLosses
{
    private const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Returns a message with the first loss in a type or its members and how to fix it, or null if there is none.</summary>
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
        foreach (JsonPropertyInfo property in type.Properties.Where(static property => property.Set is not null || property.AssociatedParameter is not null))
        {
            if (property.AttributeProvider is MemberInfo member)
                restored.Add(member.Name);
            if (property.AssociatedParameter is { } parameter)
                restored.Add(parameter.Name);
        }

        for (Type? owner = type.Type; owner is not null && owner != typeof(object) && owner != typeof(ValueType); owner = owner.BaseType)
        {
            foreach (FieldInfo field in owner.GetFields(Declared))
            {
                string name = NameOf(field);
                if (restored.Contains(name) || IsLeftOut(field, owner, name))
                    continue;
                return $"{type.Type.Name}.{name} would be lost: it has no public setter and no matching constructor parameter. " +
                    $"{Remedy(type.Type.Name)} To exclude it, use [JsonIgnore].";
            }
        }

        return null;
    }

    private static string Remedy(string type) => $"Add one, or add [GenerateSerializer] to {type} and [Id(n)] to its members.";

    /// <summary>Returns the name of the property or parameter that a field backs.</summary>
    private static string NameOf(FieldInfo field)
    {
        string name = field.Name;
        if (name.StartsWith('<') && name.IndexOf('>') is > 1 and int end)
            return name[1..end];
        return name.StartsWith("m_", StringComparison.Ordinal) ? name[2..] : name.TrimStart('_');
    }

    /// <summary>Returns whether a field is explicitly excluded or is a delegate.</summary>
    private static bool IsLeftOut(FieldInfo field, Type owner, string name) =>
        field.IsDefined(typeof(NonSerializedAttribute))
        || typeof(Delegate).IsAssignableFrom(field.FieldType)
        || field.IsDefined(typeof(JsonIgnoreAttribute))
        || owner.GetProperty(name, Declared | BindingFlags.IgnoreCase)?.IsDefined(typeof(JsonIgnoreAttribute)) == true;
}
