using System.Reflection;
using System.Runtime.CompilerServices;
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

    /// <summary>The Orleans format. A type without a generated codec is written by another serializer, with its own attributes.</summary>
    public static StoredFormat Binary { get; } = new(
        static member => FindGenerator(member) is null
            && member.CustomAttributes.Any(static one => one.AttributeType.Name.Contains("Ignore", StringComparison.Ordinal)),
        static member => FindGenerator(member) is not null && (member.IsDefined(typeof(IdAttribute)) || IsPositional(member)),
        "Give it an [Id(n)] and its class [GenerateSerializer], or exclude its field with [NonSerialized]",
        "Add [GenerateSerializer] to it")
    { SetsFields = true };

    /// <summary>Whether deserialization needs neither a public setter nor a constructor's parameter.</summary>
    public bool SetsFields { get; init; }

    /// <summary>Whether a dictionary's key that begins with <c>$</c> can be mistaken for metadata.</summary>
    public bool ReservesKeys { get; init; }

    private static GenerateSerializerAttribute? FindGenerator(MemberInfo member) =>
        member.DeclaringType!.GetCustomAttribute<GenerateSerializerAttribute>(inherit: false);

    /// <summary>The compiler generates <c>Deconstruct</c> with the parameters of a record's primary constructor.</summary>
    private static bool IsPositional(MemberInfo member) => member.DeclaringType!.GetMethods(TypeFacts.Declared)
        .Where(static method => method.Name == "Deconstruct" && method.IsDefined(typeof(CompilerGeneratedAttribute)))
        .Any(method => method.GetParameters().Any(parameter => parameter.Name == member.Name));
}
