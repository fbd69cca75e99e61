using System.Collections;
using System.ComponentModel.DataAnnotations;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization;

namespace Grid.Client.TypeChanges;

/// <summary>A part of a value, with the JSON that its type writes. It is a snapshot, so the application can change the value.</summary>
internal sealed class ValueNode
{
    private readonly JsonTypeInfo? _contract;
    private Dictionary<string, ValueNode>? _byName;

    /// <summary>Describes a value and all of its parts.</summary>
    /// <param name="json">The serialized value.</param>
    /// <param name="instance">The value.</param>
    /// <param name="declared">Its declared type, or null if the default JSON contract doesn't describe it.</param>
    public ValueNode(JsonElement json, object? instance, Type? declared)
    {
        Json = json;
        Instance = instance;
        if (instance is null || declared is null || !IsComposite)
            return;
        JsonTypeInfo contract = JsonSettings.Options.GetTypeInfo(Nullable.GetUnderlyingType(declared) ?? declared);
        IsPolymorphic = contract.PolymorphismOptions is not null;
        if (IsPolymorphic)
            contract = JsonSettings.Options.GetTypeInfo(instance.GetType());
        IEnumerable<ValueNode>? children = (contract.Kind, instance) switch
        {
            (JsonTypeInfoKind.Object, _) => json.EnumerateObject().Select(member => DescribeMember(contract, member)),
            _ when IsPolymorphic => null,
            (JsonTypeInfoKind.Dictionary, IEnumerable pairs) => json.EnumerateObject().Zip(
                pairs.Cast<object>(),
                (entry, pair) => new ValueNode(entry.Value, ValueOf(pair), contract.ElementType) { Parent = this, Name = entry.Name }),
            (JsonTypeInfoKind.Enumerable, IEnumerable elements) => json.EnumerateArray().Zip(
                elements.Cast<object?>(), (element, value) => new ValueNode(element, value, contract.ElementType) { Parent = this }),
            _ => null,
        };

        // A sequence that can be enumerated only once remains a leaf.
        int count = json.ValueKind == JsonValueKind.Array ? json.GetArrayLength() : json.GetPropertyCount();
        if (children?.ToArray() is { } all && all.Length == count)
        {
            _contract = contract;
            Children = all;
        }
    }

    public JsonElement Json { get; }

    public object? Instance { get; }

    public ValueNode? Parent { get; private init; }

    /// <summary>The JSON name of a member or a dictionary's entry, and otherwise empty.</summary>
    public string Name { get; private init; } = "";

    public ValueNode[] Children { get; } = [];

    /// <summary><see cref="JsonTypeInfoKind.None"/> for a leaf: a scalar, or the output of a converter or another serializer.</summary>
    public JsonTypeInfoKind Kind => _contract?.Kind ?? JsonTypeInfoKind.None;

    public Type? Type => _contract?.Type;

    public bool IsPolymorphic { get; }

    public bool IsComposite => Json.ValueKind is JsonValueKind.Object or JsonValueKind.Array;

    /// <summary>The JSON of the members that identify an object: those with <c>[Key]</c>, or else <c>Id</c>. Can be empty.</summary>
    public string Key => field ??= KeyOf(static member => member.IsDefined(typeof(KeyAttribute))) is { Length: > 0 } declared
        ? declared
        : KeyOf(static member => member.Name.Equals("Id", StringComparison.OrdinalIgnoreCase));

    /// <summary>Whether the stored JSON has this part. Otherwise, it is a default.</summary>
    public bool IsStored { get; private set; }

    /// <summary>The stored members of this object that its type doesn't know.</summary>
    public JsonProperty[] Unknown { get; private set; } = [];

    /// <summary>Whether the first stored member is unknown.</summary>
    public bool BeginsWithUnknown { get; private set; }

    /// <summary>An unknown member of this part that cannot be written back, or null.</summary>
    public string? Unwritable { get; private set; }

    /// <summary>The first unknown member at any depth whose value isn't null, or null.</summary>
    public string? FirstUnknown { get; private set; }

    /// <summary>Whether there is an unknown member at any depth.</summary>
    public bool HasUnknown { get; private set; }

    /// <summary>The property or field, if deserialization restores it.</summary>
    private JsonPropertyInfo? Member { get; init; }

    /// <summary>Describes a value that isn't stored as JSON. Returns null if it has no unknown member.</summary>
    public static ValueNode? Opaque(object? instance, string? unknown) => unknown is null
        ? null
        : new(default, instance, declared: null) { IsStored = true, HasUnknown = true, Unwritable = unknown, FirstUnknown = unknown };

    /// <summary>Finds a member or an entry as the deserializer does.</summary>
    public ValueNode? Child(string name)
    {
        StringComparer names = Kind == JsonTypeInfoKind.Object ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;
        _byName ??= Children.DistinctBy(static child => child.Name, names).ToDictionary(static child => child.Name, names);
        return _byName.GetValueOrDefault(name);
    }

    /// <summary>Records the unknown members of the JSON that this part was deserialized from.</summary>
    public void CompareWith(JsonElement stored)
    {
        IsStored = true;
        if (!IsComposite || stored.ValueKind != Json.ValueKind)
            return;
        bool isPaired = Kind switch
        {
            JsonTypeInfoKind.None => false,
            JsonTypeInfoKind.Enumerable => CompareElements(stored),
            _ => CompareMembers(stored),
        };
        Unwritable = isPaired ? null : MemberPaths.FindMissing(stored, Json);
        HasUnknown = Unwritable is not null || Unknown.Length > 0 || Children.Any(static child => child.HasUnknown);
        FirstUnknown = Unwritable
            ?? Unknown.Where(HasValue).Select(static member => member.Name).FirstOrDefault()
            ?? Children.Select(static child => child.FirstUnknown).FirstOrDefault(static name => name is not null);
    }

    /// <summary>Finds an object with an unknown member, whose value would suit a member that it lacks and that isn't optional.</summary>
    public (string From, string To)? FindRename()
    {
        IEnumerable<(string, string)?> own =
            from unknown in Unknown.Where(HasValue)
            from missing in Children
            where missing is { IsStored: false, Member: { AssociatedParameter: not { HasDefaultValue: true } } }
            where TryRewrite(unknown.Value, missing.Member!.PropertyType) is not null
            select ((string, string)?)(unknown.Name, missing.Name);
        return own.Concat(Children.Select(static child => child.FindRename())).FirstOrDefault(static rename => rename is not null);
    }

    private static bool HasValue(JsonProperty member) => member.Value.ValueKind != JsonValueKind.Null;

    private static object? ValueOf(object pair) => pair.GetType().GetProperty(nameof(DictionaryEntry.Value))?.GetValue(pair);

    private static JsonPropertyInfo? FindMember(JsonTypeInfo contract, string name) => contract.Properties.FirstOrDefault(
        member => member is { IsExtensionData: false } and not { Get: null, Set: null }
            && member.Name.Equals(name, StringComparison.OrdinalIgnoreCase));

    private static string? TryRewrite(JsonElement json, Type type)
    {
        try
        {
            return JsonSerializer.Serialize(json.Deserialize(type, JsonSettings.Options), type, JsonSettings.Options);
        }
        catch (Exception rejection) when (rejection is not OutOfMemoryException)
        {
            return null;
        }
    }

    private ValueNode DescribeMember(JsonTypeInfo contract, JsonProperty json)
    {
        JsonPropertyInfo? member = FindMember(contract, json.Name);
        if (member is { Set: null, AssociatedParameter: null })
            member = null;
        Type? declared = member is { CustomConverter: null } ? member.PropertyType : null;
        return new ValueNode(json.Value, member?.Get?.Invoke(Instance!), declared) { Parent = this, Name = json.Name, Member = member };
    }

    private string KeyOf(Func<MemberInfo, bool> isKey) => string.Join(',', Children
        .Where(child => child.Member?.AttributeProvider is MemberInfo member && isKey(member))
        .Select(static child => child.Json.GetRawText()));

    /// <returns>False if a dictionary has changed a key.</returns>
    private bool CompareMembers(JsonElement stored)
    {
        bool isObject = Kind == JsonTypeInfoKind.Object;
        List<JsonProperty> unpaired = [];
        foreach (JsonProperty member in stored.EnumerateObject())
        {
            if (Child(member.Name) is not { } child)
                unpaired.Add(member);
            else if (!isObject || child.Member is not null)
                child.CompareWith(member.Value);
        }

        if (isObject)
            Unknown = [.. unpaired.Where(member => FindMember(_contract!, member.Name) is null)];
        BeginsWithUnknown = Unknown.Length > 0 && stored.EnumerateObject().First().NameEquals(Unknown[0].Name);
        return isObject || unpaired.Count == 0;
    }

    /// <returns>False if a stored element has no counterpart.</returns>
    private bool CompareElements(JsonElement stored)
    {
        if (Instance is IList && stored.GetArrayLength() == Children.Length)
        {
            foreach ((ValueNode child, JsonElement element) in Children.Zip(stored.EnumerateArray()))
                child.CompareWith(element);
            return true;
        }

        // Sets and stacks reorder their elements.
        ILookup<string?, JsonElement> elements = stored.EnumerateArray().ToLookup(element => TryRewrite(element, _contract!.ElementType!));
        foreach (IGrouping<string, ValueNode> equal in Children.GroupBy(static child => child.Json.GetRawText()))
        {
            foreach ((ValueNode child, JsonElement element) in equal.Zip(elements[equal.Key]))
                child.CompareWith(element);
        }

        return Children.Count(static child => child.IsStored) == stored.GetArrayLength();
    }
}
