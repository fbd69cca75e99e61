using System.Reflection;
using System.Runtime.Serialization;
using Grid.Client.Serialization.RoundTrips;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;
using Orleans.Serialization;

namespace Grid.OrleansProviders;

/// <summary>Describes Newtonsoft.Json to the check of grain states.</summary>
internal static class NewtonsoftFormat
{
    public static StoredFormat Of(JsonSerializerSettings settings)
    {
        IContractResolver contracts = JsonSerializer.CreateDefault(settings).ContractResolver;
        return new(
            member => member.IsDefined(typeof(JsonIgnoreAttribute)) || member.IsDefined(typeof(IgnoreDataMemberAttribute))
                || IsLeftOut(member, contracts),
            HasDefaults(settings) ? static _ => true : null,
            "Give it a public setter, or add Newtonsoft.Json's [JsonProperty] to it or its field. " +
                "To exclude it, add that library's [JsonIgnore]",
            "Let the serializer write type names, or declare the concrete type")
        { ReservesKeys = true };
    }

    /// <summary>Returns whether a class lists the members to store, as a data contract does, and omits this one.</summary>
    private static bool IsLeftOut(MemberInfo member, IContractResolver contracts) => member is FieldInfo field
        && contracts.ResolveContract(field.DeclaringType!) is JsonObjectContract { MemberSerialization: MemberSerialization.OptIn } owner
        && !owner.Properties.Any(property => !property.Ignored && TypeFacts.Backs(field, property.UnderlyingName));

    private static bool HasDefaults(JsonSerializerSettings settings)
    {
        JsonSerializerSettings defaults = new OrleansJsonSerializerOptions().JsonSerializerSettings;
        return settings.ContractResolver is StateContracts { WritesDefaults: true, WritesNulls: true, ReplacesInitialValues: true }
            && JsonConvert.DefaultSettings is null
            && settings.Converters.All(static converter => TypeFacts.IsLibrary(converter.GetType()))
            && typeof(JsonSerializerSettings).GetProperties()
                .Where(static setting => setting.PropertyType.IsValueType || setting.PropertyType == typeof(string))
                .All(setting => Equals(setting.GetValue(settings), setting.GetValue(defaults)));
    }
}
