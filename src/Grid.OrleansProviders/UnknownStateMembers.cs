using System.Reflection;
using Grid.Client;
using Grid.Client.Serialization;
using Grid.Client.Serialization.RoundTrips;
using Newtonsoft.Json;
using Newtonsoft.Json.Linq;
using Newtonsoft.Json.Serialization;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>Detects a renamed member of a grain state. Only a state with unknown members is parsed again. Thread-safe.</summary>
internal static class UnknownStateMembers
{
    [ThreadStatic]
    private static HashSet<(Type Type, string Member, string[] Arguments)>? _seen;

    /// <summary>Makes a contract report its unknown members, if it has required arguments that are always written.</summary>
    public static void Observe(JsonObjectContract contract, bool usesArguments)
    {
        string[] arguments =
        [
            .. from property in contract.Properties
               where property is { Ignored: false, DefaultValueHandling: DefaultValueHandling.Include, ShouldSerialize: null }
               where ParameterOf(property) is { } parameter && TypeFacts.IsRequired(parameter)
               select property.PropertyName,
        ];
        if (arguments.Length == 0 || contract.ExtensionDataSetter is not null)
            return;
        contract.ExtensionDataValueType = typeof(JToken);
        contract.ExtensionDataSetter = (_, member, value) =>
        {
            if (value is JToken { Type: not JTokenType.Null } && contract.Properties.GetClosestMatchProperty(member) is null)
                (_seen ??= []).Add((contract.UnderlyingType, member, arguments));
        };

        ParameterInfo? ParameterOf(JsonProperty property) => contract.UnderlyingType.IsValueType || usesArguments
            ? TypeFacts.ParameterOf(contract.UnderlyingType, property.UnderlyingName!)
            : null;
    }

    /// <summary>Deserializes a state with contracts that are observed.</summary>
    /// <exception cref="GridSerializationException">An object has an unknown member, and lacks a required argument.</exception>
    public static T? Read<T>(IGrainStorageSerializer serializer, BinaryData state)
    {
        _seen = null;
        T? read = serializer.Deserialize<T>(state);
        if (_seen is { } seen)
            RequireArguments(state, seen);
        return read;
    }

    private static void RequireArguments(BinaryData state, HashSet<(Type, string, string[])> seen)
    {
        foreach (JObject stored in ((JContainer)JToken.Parse(state.ToString())).DescendantsAndSelf().OfType<JObject>())
        {
            foreach ((Type type, string member, string[] arguments) in seen)
            {
                bool isOfType = ((string?)stored["$type"])?.Contains(type.Name, StringComparison.Ordinal) ?? true;
                if (isOfType && stored.ContainsKey(member) && Array.Find(arguments, name => Lacks(stored, name)) is { } missing)
                    throw ValueTree.Renamed(type, member, missing, "Newtonsoft.Json's [JsonProperty]");
            }
        }

        static bool Lacks(JObject stored, string name) => stored.Property(name, StringComparison.OrdinalIgnoreCase) is null;
    }
}
