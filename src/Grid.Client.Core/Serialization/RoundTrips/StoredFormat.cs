using System.Reflection;
using System.Text.Json.Serialization;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>The little that a <see cref="RoundTripCheck"/> must know about a serializer.</summary>
/// <param name="Excludes">Whether the application has declared that a field or a property isn't stored.</param>
/// <param name="StoresAsIs">
/// Whether the serializer always writes and sets a public field or auto-property. It is null if the application has changed the
/// serializer's settings, so that no type is provably plain.
/// </param>
/// <param name="MemberRemedy">Tells the user how to store a member.</param>
/// <param name="TypeRemedy">Tells the user how to store a derived type.</param>
internal sealed record StoredFormat(
    Func<MemberInfo, bool> Excludes, Func<MemberInfo, bool>? StoresAsIs, string MemberRemedy, string TypeRemedy)
{
    /// <summary>System.Text.Json with Grid's own options.</summary>
    public static StoredFormat Json { get; } = new(
        static member => member.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition
            is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenReading or JsonIgnoreCondition.WhenWriting,
        static _ => true,
        "Give it a public setter, a parameter of a [JsonConstructor], or [JsonInclude] on its private setter or field. A collection can " +
            "store only its elements. To exclude it, add [JsonIgnore]",
        "Add [JsonDerivedType] with a name to its base type, or declare the concrete type");

    /// <summary>Whether deserialization needs neither a public setter nor a constructor's parameter.</summary>
    public bool SetsFields { get; init; }

    /// <summary>Whether a dictionary's key that begins with <c>$</c> can be mistaken for metadata.</summary>
    public bool ReservesKeys { get; init; }
}
