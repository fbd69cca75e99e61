using System.Collections;
using System.Collections.Specialized;
using System.ComponentModel;
using System.Reflection;
using Grid.Client.Serialization.RoundTrips;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace Grid.OrleansProviders;

/// <summary>Makes Newtonsoft.Json return a state as it was written, although its members have initializers. Thread-safe.</summary>
/// <remarks>
/// Orleans' settings omit zeros and nulls, and add to initial collections. These contracts change only what no attribute decides, and
/// write only what those settings can read.
/// </remarks>
/// <param name="original">The settings without these contracts.</param>
internal sealed class StateContracts(JsonSerializerSettings original) : DefaultContractResolver
{
    private readonly JsonSerializer _original = JsonSerializer.CreateDefault(original);

    /// <summary>Whether the application has left <see cref="DefaultValueHandling"/> to Grid.</summary>
    public bool WritesDefaults { get; init; }

    /// <summary>Whether the application has left <see cref="NullValueHandling"/> to Grid.</summary>
    public bool WritesNulls { get; init; }

    /// <summary>Whether the application has left <see cref="ObjectCreationHandling"/> to Grid.</summary>
    public bool ReplacesInitialValues { get; init; }

    /// <summary>Returns whether deserialization calls a constructor with parameters.</summary>
    public static bool UsesArguments(JsonObjectContract contract, JsonSerializer serializer) =>
        contract.OverrideCreator is not null || contract.DefaultCreator is null
        || (contract.DefaultCreatorNonPublic && serializer.ConstructorHandling != ConstructorHandling.AllowNonPublicDefaultConstructor);

    /// <summary>Returns whether a converter handles a type.</summary>
    public static bool IsConverted(JsonContract contract, JsonSerializer serializer) =>
        (contract.Converter ?? contract.InternalConverter) is not null
        || serializer.Converters.Any(converter => converter.CanConvert(contract.UnderlyingType));

    protected override JsonArrayContract CreateArrayContract(Type objectType)
    {
        // The callback receives the list from which the stack is then created.
        JsonArrayContract contract = base.CreateArrayContract(objectType);
        if (TypeFacts.IsStack(objectType) && TypeFacts.IsLibrary(objectType))
            contract.OnDeserializedCallbacks.Add(static (elements, _) => Reverse(elements as IList));
        return contract;
    }

    protected override JsonObjectContract CreateObjectContract(Type objectType)
    {
        JsonObjectContract contract = base.CreateObjectContract(objectType);
        if (TypeFacts.IsLibrary(objectType))
            return contract;
        contract.OnSerializedCallbacks.Add(static (value, _) => WrittenObjects.Add(new(value, value.GetType(), End: 0)));
        foreach (JsonProperty property in contract.Properties.Where(static property => property is { Ignored: false, Readable: true }))
        {
            if (property.Writable && property.Required == Required.Default && contract.ItemRequired is null)
                KeepDefault(contract, property);
            if (ReplacesInitialValues && property is { ObjectCreationHandling: null, Converter: null })
                ReplaceInitialValue(contract, property);
        }

        return contract;
    }

    private static void Reverse(IList? elements)
    {
        if (elements is not null)
            ArrayList.Adapter(elements).Reverse();
    }

    private void KeepDefault(JsonObjectContract owner, JsonProperty property)
    {
        object? empty = TypeFacts.DefaultOf(property.PropertyType!);
        if (!CanRestore(empty, property))
            return;
        if (WritesDefaults && property.DefaultValueHandling is null)
        {
            property.DefaultValueHandling = DefaultValueHandling.Include;
            property.ValueProvider = new SparingProvider(property.ValueProvider!, empty);
        }

        if (WritesNulls && owner.ItemNullValueHandling is null)
            property.NullValueHandling ??= NullValueHandling.Include;
    }

    /// <summary>Some converters, including Orleans' own, fail on a null that they have never been given.</summary>
    private bool CanRestore(object? empty, JsonProperty property)
    {
        JsonSerializerSettings settings = new(original);
        if (property.Converter is { } converter)
            settings.Converters.Insert(0, new AttachedConverter(converter, property.PropertyType!));
        try
        {
            string json = JsonConvert.SerializeObject(empty, property.PropertyType, settings);
            return Equals(empty, JsonConvert.DeserializeObject(json, property.PropertyType, settings));
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return false;
        }
    }

    private void ReplaceInitialValue(JsonObjectContract owner, JsonProperty property)
    {
        JsonContract contract = _original.ContractResolver.ResolveContract(property.PropertyType!);
        if (property.PropertyType!.IsValueType || IsConverted(contract, _original))
            return;
        IValueProvider values = property.ValueProvider!;
        if (property.Writable && IsReplaceable(contract) && (contract is JsonObjectContract || !MayHaveView(owner)))
        {
            property.ObjectCreationHandling = ObjectCreationHandling.Replace;
            FieldInfo? field = TypeFacts.BackingFieldOf(owner.UnderlyingType, property.UnderlyingName);
            if (KeyComparers.ArePossible(property.PropertyType) && field?.FieldType.IsAssignableTo(property.PropertyType) is true)
                property.ValueProvider = new ComparerProvider(values, field);
        }
        else if (contract is JsonArrayContract or JsonDictionaryContract && !UsesArguments(owner, _original))
        {
            // This runs only if the JSON has the member, just before its elements are added.
            property.ShouldDeserialize ??= target => Clear(values.GetValue(target));
        }
    }

    /// <summary>A constructor may have wrapped an initial collection in a field that deserialization doesn't set.</summary>
    private bool MayHaveView(JsonObjectContract owner) => !UsesArguments(owner, _original) && TypeFacts.FieldsOf(owner.UnderlyingType)
        .Where(static field => TypeFacts.ElementOf(field.FieldType) is not null && field.FieldType.GetConstructor([]) is null)
        .Any(field => !owner.Properties.Any(one => !one.Ignored && one.Writable && TypeFacts.Backs(field, one.UnderlyingName)));

    /// <summary>An initial value stays if a constructor may have given it something that the JSON lacks, such as a handler.</summary>
    private bool IsReplaceable(JsonContract contract)
    {
        Type type = contract.UnderlyingType;
        if (contract is not JsonObjectContract { Properties: var members } plain)
        {
            bool hasHandlers = type.IsAssignableTo(typeof(INotifyCollectionChanged)) || type.IsAssignableTo(typeof(IBindingList));
            return TypeFacts.IsLibrary(type) && !hasHandlers;
        }

        bool isConstructible = type.IsAbstract
            ? _original.TypeNameHandling != TypeNameHandling.None
            : !UsesArguments(plain, _original) || (plain.CreatorParameters.Count > 0
                && plain.CreatorParameters.All(parameter => members.GetClosestMatchProperty(parameter.PropertyName!) is not null));
        return isConstructible
            && TypeFacts.FieldsOf(type).All(field => members.Any(one => !one.Ignored && TypeFacts.Backs(field, one.UnderlyingName)));
    }

    private bool Clear(object? collection)
    {
        Type? mutable = collection is null ? null : TypeFacts.FindInterface(collection.GetType(), typeof(ICollection<>));
        if (mutable?.GetProperty(nameof(IList.IsReadOnly))!.GetValue(collection) is false
            && ResolveContract(collection!.GetType()) is (JsonArrayContract or JsonDictionaryContract) and var contract
            && !IsConverted(contract, _original))
        {
            mutable.GetMethod(nameof(IList.Clear))!.Invoke(collection, null);
        }

        return true;
    }

    /// <summary>Doesn't set a default value that the member already has, because its setter may reject it.</summary>
    private sealed class SparingProvider(IValueProvider inner, object? empty) : IValueProvider
    {
        public object? GetValue(object target) => inner.GetValue(target);

        public void SetValue(object target, object? value)
        {
            if (!Equals(value, empty) || !Equals(inner.GetValue(target), empty))
                inner.SetValue(target, value);
        }
    }

    private sealed class ComparerProvider(IValueProvider inner, FieldInfo initial) : IValueProvider
    {
        public object? GetValue(object target) => inner.GetValue(target);

        public void SetValue(object target, object? value) => inner.SetValue(target, KeyComparers.Restore(value, initial.GetValue(target)));
    }
}
