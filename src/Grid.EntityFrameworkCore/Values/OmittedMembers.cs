using System.Reflection;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>An entity or a nested object, together with the JSON that its writer has sent.</summary>
internal readonly record struct WrittenObject(object? Instance, JsonNode? Json);

/// <summary>
/// Finds the columns whose absence from a JSON value is ambiguous: the writer's class may lack them, or its serializer may have omitted them.
/// </summary>
internal static class OmittedMembers
{
    public static JsonIgnoreCondition? IgnoreCondition(this IPropertyBase member) => AttributeOf<JsonIgnoreAttribute>(member)?.Condition;

    /// <summary>Returns whether the default contract always omits a member.</summary>
    public static bool IsIgnored(this IPropertyBase member) =>
        member.IgnoreCondition() is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenWriting;

    /// <summary>Returns whether the default contract omits a member that is null or has its default value.</summary>
    public static bool IsConditional(this IPropertyBase member) =>
        member.IgnoreCondition() is JsonIgnoreCondition.WhenWritingNull or JsonIgnoreCondition.WhenWritingDefault;

    /// <summary>Returns the missing members for which the two meanings differ.</summary>
    /// <param name="type">The type.</param>
    /// <param name="value">The value. Its instance has been completed from the current one.</param>
    /// <param name="current">The value that it replaces, or the default.</param>
    public static IEnumerable<IPropertyBase> Find(ITypeBase type, WrittenObject value, WrittenObject current) => value.Json is not JsonObject
        ? []
        : type.StoredMembers().Where(static member => member.IsWritable()).SelectMany(member => Find(member, value, current));

    private static IEnumerable<IPropertyBase> Find(IPropertyBase member, WrittenObject value, WrittenObject current)
    {
        bool wasPresent = TryGet(current.Json, member, out JsonNode? before);
        if (!TryGet(value.Json, member, out JsonNode? written))
        {
            bool mayBeCleared = member.IsConditional() && !member.IsDefaultIn(value.Instance!);
            bool isCleared = wasPresent && !member.IsSameIn(value.Instance!, current.Instance!);
            return member.IsIgnored() || mayBeCleared || isCleared ? [member] : [];
        }

        if (member.NestedType() is not { } nested)
            return [];
        WrittenObject[] values = TargetsOf(member, value.Instance!, written);
        WrittenObject replaced = wasPresent && !member.IsCollection ? new(member.ValueIn(current.Instance!), before) : default;
        return values.SelectMany(one => Find(nested, one, replaced));
    }

    private static WrittenObject[] TargetsOf(IPropertyBase member, object instance, JsonNode? json) =>
        [.. member.TargetsIn(instance).Zip((json as JsonArray)?.ToArray() ?? [json], static (target, node) => new WrittenObject(target, node))];

    /// <summary>Finds a member under any naming policy.</summary>
    private static bool TryGet(JsonNode? json, IPropertyBase member, out JsonNode? value)
    {
        string name = Normalize(AttributeOf<JsonPropertyNameAttribute>(member)?.Name ?? member.Name);
        (string? found, value) = (json as JsonObject ?? []).FirstOrDefault(pair => Normalize(pair.Key) == name);
        return found is not null;

        static string Normalize(string name) => string.Concat(name.Where(char.IsLetterOrDigit)).ToUpperInvariant();
    }

    private static T? AttributeOf<T>(IPropertyBase member)
        where T : Attribute => (member.PropertyInfo ?? (MemberInfo?)member.FieldInfo)?.GetCustomAttribute<T>();
}
