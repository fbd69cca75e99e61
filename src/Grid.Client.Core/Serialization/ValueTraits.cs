using System.Text.Json;

namespace Grid.Client.Serialization;

/// <summary>Describes the values of a type in any format.</summary>
internal static class ValueTraits<T>
{
    /// <summary>False for types without members, such as strings and numbers.</summary>
    public static readonly bool HasMembers = Form<T>.BuiltIn is null && NumberType<T>.Instance is null
        && Type.GetTypeCode(Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T)) == TypeCode.Object
        && typeof(T) != typeof(JsonElement);
}
