using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization;
using Grid.EntityFrameworkCore.Admission;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Extends Grid's default JSON contract to every member that the model stores. The names and formats of the others stay.</summary>
internal static class EntityJson
{
    private const BindingFlags Instance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    /// <summary>Returns the form that writes every member.</summary>
    /// <param name="entity">The entity type.</param>
    /// <param name="binary">Reads the values that the type's Orleans codec has written, or is null.</param>
    /// <param name="isForClient">Whether the form writes a client's values, and not the rows of the database.</param>
    public static JsonForm<TEntity> CreateForm<TEntity>(IEntityType entity, Form<TEntity>? binary, bool isForClient) =>
        new(CreateContract<TEntity>(entity, isForClient))
        {
            NeedsContract = !RoundTrips(typeof(TEntity)),
            IsExplicit = isForClient,
            Binary = binary,
        };

    /// <summary>Returns the form that writes a typed ID as the value of its column.</summary>
    public static JsonForm<TKey> CreateKeyForm<TKey>(IProperty key)
    {
        JsonSerializerOptions options = new(JsonSettings.Options) { Converters = { ColumnJson.CreateConverter(key, typeof(TKey)) } };
        options.MakeReadOnly();
        return new JsonForm<TKey>(options.GetTypeInfo<TKey>());
    }

    /// <summary>Returns whether the default contract restores all of a type's state.</summary>
    public static bool RoundTrips(Type type)
    {
        try
        {
            JsonTypeInfo contract = JsonSettings.Options.GetTypeInfo(Nullable.GetUnderlyingType(type) ?? type);
            return !type.IsVariableBoundArray && JsonLosses.Find(contract) is null
                && (contract.Kind != JsonTypeInfoKind.Object || contract.PolymorphismOptions is not null || IsConstructible(contract));
        }
        catch (InvalidOperationException)
        {
            // The type has no valid contract, for example because one of its properties is a span.
            return false;
        }
    }

    private static JsonTypeInfo<TEntity> CreateContract<TEntity>(IEntityType entity, bool isForClient)
    {
        // A related entity must be readable too, so that it is rejected with its name.
        ILookup<Type, ITypeBase> types =
            entity.Model.GetEntityTypes().SelectMany(ModelMembers.WithNested).ToLookup(static type => type.ClrType);
        JsonSerializerOptions options = new(JsonSettings.Options)
        {
            TypeInfoResolver = new DefaultJsonTypeInfoResolver
            {
                Modifiers = { contract => Extend(contract, [.. types[contract.Type]], isForClient) },
            },
        };
        options.MakeReadOnly();
        return options.GetTypeInfo<TEntity>();
    }

    /// <summary><c>[JsonIgnore]</c> still excludes a navigation to other rows, and a column that JSON cannot represent.</summary>
    private static bool IsExcluded(IPropertyBase member) => member.IsIgnored()
        && (member is IProperty column ? !ColumnJson.IsSupported(column) : member.NestedType() is null);

    private static bool IsConstructible(JsonTypeInfo contract) => contract.CreateObject is not null
        || (contract.ConstructorAttributeProvider as ConstructorInfo)?.GetParameters().Length
            == contract.Properties.Count(static property => property.AssociatedParameter is { IsMemberInitializer: false });

    private static void Extend(JsonTypeInfo contract, ITypeBase[] types, bool isForClient)
    {
        if (types.Length == 0 || contract.Kind != JsonTypeInfoKind.Object || contract.Type.IsAbstract)
            return;

        // Like a query, skip the constructors that validate or initialize a new entity.
        if (contract.Type.GetConstructor(Instance, []) is { } constructor)
            contract.CreateObject ??= () => constructor.Invoke(null);
        else if (!IsConstructible(JsonSettings.Options.GetTypeInfo(contract.Type)))
            contract.CreateObject = () => RuntimeHelpers.GetUninitializedObject(contract.Type);
        foreach (IPropertyBase member in types.SelectMany(static type => type.GetMembers()).DistinctBy(static member => member.Name))
        {
            if (!member.IsShadowProperty() && !member.IsIndexerProperty() && member is not IServiceProperty && !IsExcluded(member))
                Extend(contract, member);
        }

        foreach (JsonPropertyInfo property in contract.Properties)
        {
            property.IsRequired = false;
            if (property.AttributeProvider is PropertyInfo own && own.HasCode() && types.All(type => type.FindMember(own.Name) is null))
                MakeComputed(property);
        }

        foreach (FieldInfo collection in isForClient ? ClassMembers.UnmappedCollections(types[0]) : [])
            contract.OnSerializing += instance => ClassMembers.DemandEmpty(collection, instance);
        foreach (IPropertyBase column in types[0].StoredMembers().Where(member => isForClient && IsExcluded(member) && member.IsWritable()))
            contract.OnSerializing += instance => DemandUnset(column, instance);
    }

    /// <summary>A query runs no code of an unmapped property. Other readers of the JSON still get its value, if it has one.</summary>
    private static void MakeComputed(JsonPropertyInfo property)
    {
        property.Set = null;
        if (property.Get is not { } get)
            return;
        property.Get = instance =>
        {
            try
            {
                return get(instance);
            }
            catch (Exception failure) when (failure is not OutOfMemoryException)
            {
                // The getter can need a navigation, which an entry lacks.
                return property.PropertyType.IsValueType ? Activator.CreateInstance(property.PropertyType) : null;
            }
        };
    }

    private static void DemandUnset(IPropertyBase column, object instance)
    {
        if (!column.IsDefaultIn(instance))
            throw new NotSupportedException($"{column.FullName()} is set, but JSON cannot restore it. Replace [JsonIgnore] with a converter.");
    }

    private static void Extend(JsonTypeInfo contract, IPropertyBase member)
    {
        JsonPropertyInfo? property =
            contract.Properties.FirstOrDefault(property => (property.AttributeProvider as MemberInfo)?.Name == member.Name);
        if (member is INavigation { ForeignKey.IsOwnership: true, IsOnDependent: true })
        {
            // The navigation back to the owner would be a cycle.
            property?.ShouldSerialize = static (_, _) => false;
            return;
        }

        // A setter can have side effects, such as a domain event. A query does not run it either.
        bool needsField =
            property is not { Get: not null, Set: not null } || member.PropertyInfo?.HasCode() is true || !RoundTrips(contract.Type);
        if (needsField && (member.FieldInfo is not null || member.PropertyInfo!.CanWrite))
            property = Replace(contract, member, property);
        if (property is null || (member is not IProperty && member.NestedType() is null))
            return;

        // A missing member means that its writer does not know it, so no condition may omit one.
        property.ShouldSerialize = null;
        if (member is IProperty column && !RoundTrips(column.ClrType))
            property.CustomConverter ??= ColumnJson.CreateConverter(column, property.PropertyType);
    }

    private static JsonPropertyInfo Replace(JsonTypeInfo contract, IPropertyBase member, JsonPropertyInfo? old)
    {
        Type type = member.FieldInfo is { } field && !field.FieldType.IsAssignableFrom(member.ClrType) ? field.FieldType : member.ClrType;
        bool isUsable =
            old is { Get: not null } && (old.PropertyType == type || (old.AssociatedParameter is not null && contract.CreateObject is null));
        JsonPropertyInfo property =
            isUsable ? old! : contract.CreateJsonPropertyInfo(type, old?.Name ?? JsonNamingPolicy.CamelCase.ConvertName(member.Name));
        property.Get = member.FieldInfo is { } backing && type != member.ClrType ? backing.GetValue : instance => member.ValueIn(instance);
        property.Set = member.SetIn;
        if (isUsable)
            return property;
        property.AttributeProvider = old?.AttributeProvider;
        if (old is null)
            contract.Properties.Add(property);
        else
            contract.Properties[contract.Properties.IndexOf(old)] = property;
        return property;
    }
}
