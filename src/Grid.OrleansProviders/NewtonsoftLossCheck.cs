using System.Reflection;
using Grid.Client.Serialization.RoundTrips;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace Grid.OrleansProviders;

/// <summary>Detects the losses of Newtonsoft.Json. Thread-safe.</summary>
internal sealed class NewtonsoftLossCheck(JsonSerializerSettings settings) : LossCheck
{
    private readonly JsonSerializer _serializer = JsonSerializer.CreateDefault(settings);

    public override string FieldRemedy => "Give it a public setter or Newtonsoft.Json's [JsonProperty], or exclude it with [JsonIgnore]";

    public override string TypeRemedy => "Let the serializer write type names, or declare the concrete type";

    public override bool IsOpaque(Type type) =>
        ContractOf(type) is not ((JsonObjectContract or JsonArrayContract or JsonDictionaryContract) and var contract)
        || StateContracts.IsConverted(contract, _serializer);

    public override bool KeepsOrder(Type stack) => TypeFacts.IsLibrary(stack) && ContractOf(stack).OnDeserializedCallbacks.Count > 0;

    public override FieldRisks RisksOf(Type type, FieldInfo field)
    {
        JsonObjectContract? owner = ContractOf(type) as JsonObjectContract;
        JsonProperty? property = owner?.Properties
            .Where(property => TypeFacts.Backs(field, property.UnderlyingName))
            .OrderBy(static property => (property.Ignored, !property.Writable))
            .FirstOrDefault();

        // The states of Orleans' own grains can contain the application's.
        if (field.DeclaringType!.Namespace?.Split('.')[0] == nameof(Orleans))
            return property is { Ignored: false, Converter: null } ? FieldRisks.Parts : FieldRisks.None;
        if (property is null)
        {
            bool isExcluded = owner?.MemberSerialization == MemberSerialization.OptIn || TypeFacts.Has(field, typeof(JsonIgnoreAttribute));
            return isExcluded ? FieldRisks.None : FieldRisks.Value;
        }

        if (property.Ignored)
            return FieldRisks.None;
        if (!IsRestored(owner!, property))
            return FieldRisks.Value;
        bool isPlain = (property.Converter ?? property.ItemConverter) is null && field.FieldType.IsAssignableTo(property.PropertyType);
        return (isPlain ? FieldRisks.Parts : FieldRisks.None) | (OmitsDefault(owner!, property) ? FieldRisks.Default : FieldRisks.None);
    }

    private JsonContract ContractOf(Type type) => _serializer.ContractResolver.ResolveContract(type);

    private bool IsRestored(JsonObjectContract owner, JsonProperty property)
    {
        JsonContract contract = ContractOf(property.PropertyType!);
        if (!property.Readable)
            return false;
        if (StateContracts.UsesArguments(owner, _serializer))
            return property.Writable || owner.CreatorParameters.GetClosestMatchProperty(property.PropertyName!) is not null;
        bool mayBeAppended = contract is JsonArrayContract or JsonDictionaryContract && !property.PropertyType!.IsValueType
            && (property.ObjectCreationHandling ?? _serializer.ObjectCreationHandling) != ObjectCreationHandling.Replace
            && !StateContracts.ChoosesByInstance(property);
        bool isCleared = property.ShouldDeserialize is not null && contract.DefaultCreator is not null
            && !property.PropertyType!.IsInterface && TypeFacts.FindInterface(property.PropertyType, typeof(ICollection<>)) is not null;
        return mayBeAppended ? isCleared : property.Writable;
    }

    private bool OmitsDefault(JsonObjectContract owner, JsonProperty property) =>
        (property.DefaultValueHandling ?? _serializer.DefaultValueHandling).HasFlag(DefaultValueHandling.Ignore)
        || (TypeFacts.DefaultOf(property.PropertyType!) is null
            && (property.NullValueHandling ?? owner.ItemNullValueHandling ?? _serializer.NullValueHandling) == NullValueHandling.Ignore);
}
