using System.Buffers;
using System.Reflection;
using System.Runtime.CompilerServices;
using Grid.Client.Serialization;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Mapping;

/// <summary>Maps tuples and positional records to primary keys of several properties.</summary>
internal static class CompositeKeys
{
    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.Public | BindingFlags.IgnoreCase;

    /// <summary>Returns the member of a key type for each property, or null unless its constructor takes them in that order.</summary>
    public static MemberInfo[]? FindMembers(Type keyType, IReadOnlyList<IProperty> properties)
    {
        ParameterInfo[] parameters = keyType.GetConstructor([.. properties.Select(static property => property.ClrType)])?.GetParameters() ?? [];
        bool isTuple = keyType.IsAssignableTo(typeof(ITuple));
        MemberInfo[] members =
        [
            .. from pair in parameters.Zip(properties)
               where pair.First.ParameterType == pair.Second.ClrType
               where isTuple || string.Equals(pair.First.Name, pair.Second.Name, StringComparison.OrdinalIgnoreCase)
               from member in keyType.GetMember(pair.First.Name!, MemberTypes.Field | MemberTypes.Property, Members)
               select member,
        ];
        bool hasEquality = keyType.GetMethod(nameof(Equals), [typeof(object)])?.DeclaringType != typeof(object);
        return hasEquality && members.Length == properties.Count ? members : null;
    }
}

/// <summary>Converts between the keys of a keyspace and the values of a primary key. Thread-safe.</summary>
internal sealed class EntityKey<TKey>(IEntityType type)
    where TKey : notnull
{
    public IReadOnlyList<IProperty> Properties { get; } = type.FindPrimaryKey()!.Properties;

    private MemberInfo[] Members => field ??= CompositeKeys.FindMembers(typeof(TKey), Properties)!;

    public TKey Of(object entity) => Join([.. Properties.Select(property => property.ValueIn(entity))]);

    public TKey Join(object?[] values) => (TKey)(Properties.Count == 1 ? values[0] : Activator.CreateInstance(typeof(TKey), values))!;

    public object?[] Split(TKey key) => Properties.Count == 1 ? [key] : Array.ConvertAll(Members, member => member.ValueIn(key));

    /// <summary>Returns an encoding in which equal keys have equal bytes.</summary>
    public Form<TKey> Canonicalize(Form<TKey> form) => Properties.Count > 1 && form is CodecForm<TKey> ? new CanonicalForm(this, form) : form;

    /// <summary>Orleans writes a back reference if two parts are the same string instance, which would give a row two keys.</summary>
    private sealed class CanonicalForm(EntityKey<TKey> keys, Form<TKey> form) : Form<TKey>
    {
        public override void Write(TKey value, IBufferWriter<byte> destination) => form.Write(
            keys.Join(Array.ConvertAll(keys.Split(value), static part => part is string text ? new string(text) : part)), destination);

        public override TKey Read(ReadOnlySpan<byte> source) => form.Read(source);
    }
}
