using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Client.Queries.Model;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;
using NamingPolicy = System.Text.Json.JsonNamingPolicy;

namespace Grid.OrleansProviders;

/// <summary>A type as Newtonsoft.Json stores it, which is the library of Orleans' default grain storage serializer.</summary>
internal sealed class NewtonsoftType : StoredType
{
    private static readonly ConditionalWeakTable<JsonSerializerSettings, ConcurrentDictionary<Type, StoredType>> Known = [];

    private readonly JsonSerializerSettings _settings;
    private readonly JsonSerializer _serializer;
    private readonly JsonContract _contract;
    private readonly AttachedConverter? _converter;
    private readonly Lazy<(Type, string?)[]> _derived;

    private NewtonsoftType(Type type, JsonSerializerSettings settings, JsonConverter? converter = null, JsonConverter? itemConverter = null)
        : base(type)
    {
        (_settings, _serializer) = (settings, JsonSerializer.CreateDefault(settings));
        _contract = _serializer.ContractResolver.ResolveContract(ValueType);
        _converter = converter is null ? null : new AttachedConverter(converter, type);
        bool isConverted =
            (converter ?? itemConverter ?? _contract.Converter ?? (_contract as JsonContainerContract)?.ItemConverter) is not null
            || _serializer.Converters.Any(known => known.CanConvert(type) || known.CanConvert(ValueType));
        Kind = _contract switch
        {
            _ when isConverted || _contract.InternalConverter is not null => StoredKind.Converted,
            JsonObjectContract => StoredKind.Object,
            JsonArrayContract { IsMultidimensionalArray: false } => StoredKind.List,
            JsonDictionaryContract => StoredKind.Dictionary,
            JsonPrimitiveContract or JsonStringContract => StoredKind.Scalar,
            _ => StoredKind.Converted,
        };
        Properties = Kind == StoredKind.Object
            ? [.. ((JsonObjectContract)_contract).Properties.Where(static property => !property.Ignored).Select(Describe)]
            : [];
        _derived = new(FindDerivedTypes);
    }

    public override StoredKind Kind { get; }

    public override IReadOnlyList<StoredProperty> Properties { get; }

    public override Type? ElementType =>
        (_contract as JsonArrayContract)?.CollectionItemType ?? (_contract as JsonDictionaryContract)?.DictionaryValueType;

    public override Type? KeyType => (_contract as JsonDictionaryContract)?.DictionaryKeyType;

    public override IReadOnlyList<(Type Type, string? Discriminator)> DerivedTypes => _derived.Value;

    public override bool HasMetadata => true;

    public static StoredType Of(Type type, JsonSerializerSettings settings) =>
        Known.GetOrCreateValue(settings).GetOrAdd(type, static (type, settings) => new NewtonsoftType(type, settings), settings);

    public override StoredType For(Type type) => Of(type, _settings);

    public override string Write(object? value)
    {
        using StringWriter text = new();
        Serializer().Serialize(text, value, Type);
        return text.ToString();
    }

    public override object? Read(ReadOnlySpan<byte> json) => Serializer().Deserialize(new StringReader(Encoding.UTF8.GetString(json)), Type);

    /// <summary>A serializer remembers the references that it has seen, so each call needs its own.</summary>
    private JsonSerializer Serializer()
    {
        JsonSerializer serializer = JsonSerializer.CreateDefault(_settings);
        if (_converter is not null)
            serializer.Converters.Insert(0, _converter);
        return serializer;
    }

    /// <summary>With type names in the JSON, a value can have any derived type. Those of the same assembly are considered.</summary>
    private (Type, string?)[] FindDerivedTypes() =>
        Kind != StoredKind.Object || ValueType.IsSealed || _serializer.TypeNameHandling == TypeNameHandling.None
        || !TryRun(ValueType.Assembly.GetTypes, out Type[]? all)
            ? []
            : [.. from type in all! where type != ValueType && !type.ContainsGenericParameters
                && type.IsAssignableTo(ValueType) select (type, (string?)null)];

    private StoredProperty Describe(JsonProperty property)
    {
        var owner = (JsonObjectContract)_contract;
        (string name, Type type) = (property.PropertyName!, property.PropertyType!);
        const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        MemberInfo? member = property.DeclaringType?.GetMember(property.UnderlyingName!, MemberTypes.Field | MemberTypes.Property, Declared)
            .FirstOrDefault();
        bool usesArguments = StateContracts.UsesArguments(owner, _serializer);
        bool isArgument = usesArguments && owner.CreatorParameters.GetClosestMatchProperty(name) is not null;
        bool isPopulated = !isArgument && !type.IsValueType && type != typeof(string) && !type.IsArray && property.Converter is null
            && (property.ObjectCreationHandling ?? _serializer.ObjectCreationHandling) != ObjectCreationHandling.Replace
            && (!usesArguments || !property.Writable);

        // Names are read regardless of case, so camel case gives an index the same name as in any other keyspace.
        bool ignoresCase = owner.Properties.Count(other => name.Equals(other.PropertyName, StringComparison.OrdinalIgnoreCase)) == 1;
        return new StoredProperty(ignoresCase ? NamingPolicy.CamelCase.ConvertName(name) : name, member, new(TypeOf))
        {
            IsRestored = property.Readable && (property.Writable || isArgument || (isPopulated && member.IsAutomatic())),
            IsRequired = (property.IsRequiredSpecified ? property.Required : owner.ItemRequired) is Required.Always or Required.AllowNull,
            IsPopulated = isPopulated,
            IgnoresCase = ignoresCase,
            Converter = (property.Converter ?? property.ItemConverter)?.GetType(),
        };

        StoredType TypeOf() => (property.Converter ?? property.ItemConverter) is null
            ? For(type)
            : new NewtonsoftType(type, _settings, property.Converter, property.ItemConverter);
    }
}
