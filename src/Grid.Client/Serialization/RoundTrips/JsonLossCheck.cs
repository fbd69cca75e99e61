using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Detects the losses of System.Text.Json. Thread-safe.</summary>
internal sealed class JsonLossCheck : LossCheck
{
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonLossCheck> Known = [];

    private readonly JsonSerializerOptions _options;

    private JsonLossCheck(JsonSerializerOptions options) => _options = options;

    public override string FieldRemedy =>
        "Store it in a property with a public setter or a constructor parameter, or exclude it with [JsonIgnore]";

    public override string TypeRemedy => "Add [JsonDerivedType] with a name to its base type, or declare the concrete type";

    /// <summary>Returns the check for options that are in use, and therefore read-only.</summary>
    public static JsonLossCheck For(JsonSerializerOptions options) => Known.GetValue(options, static options => new JsonLossCheck(options));

    public override bool IsOpaque(Type type) => FindContract(type) is not { Kind: not JsonTypeInfoKind.None };

    public override bool KeepsOrder(Type stack) => FindContract(stack)?.OnDeserialized is not null;

    public override FieldRisks RisksOf(Type type, FieldInfo field)
    {
        JsonTypeInfo contract = FindContract(type)!;
        if (JsonHooks.IsWrapper(contract))
            return FieldRisks.Parts;
        JsonPropertyInfo? property = contract.Properties.FirstOrDefault(property =>
            property is { Get: not null } and ({ Set: not null } or { AssociatedParameter: not null })
            && (TypeFacts.Backs(field, (property.AttributeProvider as MemberInfo)?.Name)
                || TypeFacts.Backs(field, property.AssociatedParameter?.Name)));
        if (property is null)
            return TypeFacts.Has(field, typeof(JsonIgnoreAttribute)) ? FieldRisks.None : FieldRisks.Value;
        if (property.IsExtensionData)
            return FieldRisks.None;
        if (JsonHooks.IsPopulated(contract, property))
            return FieldRisks.Value;
        bool omitsDefault = property.ShouldSerialize is not null || _options.DefaultIgnoreCondition != JsonIgnoreCondition.Never;
        bool isPlain = property.CustomConverter is null && field.FieldType.IsAssignableTo(property.PropertyType);
        return (isPlain ? FieldRisks.Parts : FieldRisks.None) | (omitsDefault ? FieldRisks.Default : FieldRisks.None);
    }

    private JsonTypeInfo? FindContract(Type type)
    {
        try
        {
            return _options.TryGetTypeInfo(type, out JsonTypeInfo? contract) ? contract : null;
        }
        catch (Exception invalid) when (invalid is InvalidOperationException or NotSupportedException or ArgumentException)
        {
            // A runtime type needs no valid contract, because that of the declared type is used.
            return null;
        }
    }
}
