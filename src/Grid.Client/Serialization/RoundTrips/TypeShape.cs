using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Reflection;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>The parts of a runtime type that a format can lose. Thread-safe.</summary>
internal sealed class TypeShape
{
    private readonly Func<object, IEnumerable>? _keys;
    private readonly Func<object, IEnumerable>? _values;
    private readonly bool _isMaterialized;
    private readonly object? _uninitialized;

    public TypeShape(LossCheck check, Type type)
    {
        Type = type;
        IsLibrary = TypeFacts.IsLibrary(type);
        Type? element = TypeFacts.ElementOf(type);
        IsSequence = element is not null;
        IsUnordered = KeyComparers.ArePossible(type) || TypeFacts.IsGeneric(type, typeof(ConcurrentBag<>));
        _isMaterialized = IsSequence && IsMaterialized(type);
        _uninitialized = _isMaterialized ? TypeFacts.DefaultOf(type) : null;

        // The fields of a library's collection are its implementation.
        bool isOpaque = check.IsOpaque(type);
        (FieldInfo Field, FieldRisks Risks)[] stored =
        [
            .. from field in TypeFacts.FieldsOf(type)
               where !TypeFacts.IsTransient(field) && !(IsSequence && TypeFacts.IsLibrary(field.DeclaringType!))
               let risks = isOpaque ? FieldRisks.Value : check.RisksOf(type, field)
               where risks != FieldRisks.None
               select (field, risks),
        ];
        Content = [.. stored.Select(static one => one.Field).Where(static field => !TypeFacts.IsLibrary(field.DeclaringType!)
            || TypeFacts.IsTuple(field.DeclaringType!))];
        if (isOpaque)
            return;
        Fields =
        [
            .. from one in stored
               let slot = new ValueSlot(check, one.Field.FieldType, $"{type.Name}.{TypeFacts.NameOf(one.Field)}", one.Risks)
               where !slot.IsSettled
               select (one.Field, slot),
        ];
        if (element is null || !_isMaterialized)
            return;
        ElementType = element;
        if (!TypeFacts.IsGeneric(element, typeof(KeyValuePair<,>)))
            return;
        KeyType = element.GenericTypeArguments[0];
        ElementType = element.GenericTypeArguments[1];
        _keys = CreateSelector(nameof(SelectKeys), element);
        _values = CreateSelector(nameof(SelectValues), element);
    }

    public Type Type { get; }

    public bool IsLibrary { get; }

    public bool IsSequence { get; }

    /// <summary>Whether it is a sequence that only its serializer may enumerate.</summary>
    public bool IsLazy => IsSequence && !_isMaterialized;

    public bool IsUnordered { get; }

    /// <summary>The fields that make up the value, without those that the application excludes.</summary>
    public FieldInfo[] Content { get; }

    /// <summary>The fields that need a check.</summary>
    public (FieldInfo Field, ValueSlot Slot)[] Fields { get; } = [];

    /// <summary>The type of a dictionary's keys, or null.</summary>
    public Type? KeyType { get; }

    /// <summary>The type of a collection's elements or a dictionary's values, or null.</summary>
    public Type? ElementType { get; }

    /// <summary>Returns whether a value can be enumerated. A struct such as <see cref="ImmutableArray{T}"/> may be uninitialized.</summary>
    public bool HasElements(object value) => _isMaterialized && _uninitialized?.Equals(value) is not true;

    public IEnumerable KeysOf(object collection) => _keys!(collection);

    public IEnumerable ElementsOf(object collection) => _values?.Invoke(collection) ?? (IEnumerable)collection;

    /// <summary>Returns whether a sequence can be enumerated again without running the application's query or iterator.</summary>
    private static bool IsMaterialized(Type type) => type.IsAssignableTo(typeof(ICollection)) || Array.Exists(
        [typeof(ICollection<>), typeof(IReadOnlyCollection<>), typeof(IImmutableStack<>), typeof(IImmutableQueue<>)],
        definition => TypeFacts.FindInterface(type, definition) is not null);

    private static Func<object, IEnumerable> CreateSelector(string name, Type pair) => typeof(TypeShape)
        .GetMethod(name, BindingFlags.Static | BindingFlags.NonPublic)!
        .MakeGenericMethod(pair.GenericTypeArguments)
        .CreateDelegate<Func<object, IEnumerable>>();

    private static IEnumerable<TKey> SelectKeys<TKey, TValue>(object pairs) =>
        ((IEnumerable<KeyValuePair<TKey, TValue>>)pairs).Select(static pair => pair.Key);

    private static IEnumerable<TValue> SelectValues<TKey, TValue>(object pairs) =>
        ((IEnumerable<KeyValuePair<TKey, TValue>>)pairs).Select(static pair => pair.Value);
}
