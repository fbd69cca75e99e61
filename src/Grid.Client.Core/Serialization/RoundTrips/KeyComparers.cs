using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Reads and restores the comparers of sets and dictionaries, which JSON doesn't store. Thread-safe.</summary>
[RequiresUnreferencedCode(ReflectionSupport.Reason)]
[RequiresDynamicCode(ReflectionSupport.Reason)]
internal static class KeyComparers
{
    /// <summary>The description of a collection that is sorted in the default order.</summary>
    private static readonly object DefaultOrder = new();

    private static readonly ConcurrentDictionary<Type, Accessor?> Accessors = new();

    /// <summary>Returns whether a member of a type can hold a collection with a comparer that its users depend on.</summary>
    public static bool ArePossible(Type declared) => declared.IsInterface
        ? Array.Exists(
            [typeof(ISet<>), typeof(IReadOnlySet<>), typeof(IImmutableSet<>), typeof(IDictionary<,>), typeof(IReadOnlyDictionary<,>)],
            definition => TypeFacts.FindInterface(declared, definition) is not null) || TypeFacts.IsGeneric(declared, typeof(ICollection<>))
        : AccessorOf(declared) is not null;

    /// <summary>Returns whether a copy must keep the comparer of a collection in a member of a type.</summary>
    public static bool AreSignificant(Type declared) => declared == typeof(object) || ArePossible(declared);

    /// <summary>Returns whether a copy finds the same elements. One that is only read keeps their order without a comparer.</summary>
    public static bool AreEquivalent(object written, object read, Type declared) =>
        Describe(written) is var comparer && (Equals(comparer, Describe(read)) || !AreSignificant(declared)
            || (comparer == DefaultOrder && declared.Name.StartsWith("IReadOnly", StringComparison.Ordinal)));

    /// <summary>Returns an object that is equal for equivalent comparers, or null for the default equality and other collections.</summary>
    public static object? Describe(object collection) => AccessorOf(collection.GetType())?.Describe(collection);

    /// <summary>Returns a deserialized collection with the comparer of the initial value, unless that would merge elements.</summary>
    /// <param name="read">The deserialized collection.</param>
    /// <param name="initial">The initial value. It isn't changed, because other objects can share it.</param>
    public static object? Restore(object? read, object? initial)
    {
        if (read is null || initial is null || Describe(read) is { } own && own != DefaultOrder)
            return read;
        bool differs = Describe(initial) is { } wanted && wanted != Describe(read);
        return differs ? AccessorOf(initial.GetType())!.Copy(read, initial) ?? read : read;
    }

    private static Accessor? AccessorOf(Type type) => Accessors.GetOrAdd(type, static type =>
    {
        if (TypeFacts.IsGeneric(type, typeof(ReadOnlyDictionary<,>)) || TypeFacts.IsGeneric(type, typeof(ReadOnlySet<>)))
            return new Wrapper(type.GetProperty("Dictionary", TypeFacts.Declared) ?? type.GetProperty("Set", TypeFacts.Declared)!);
        PropertyInfo? comparer = Array.Find(type.GetProperties(), static property => property.Name is "Comparer" or "KeyComparer"
            && (TypeFacts.IsGeneric(property.PropertyType, typeof(IEqualityComparer<>))
                || TypeFacts.IsGeneric(property.PropertyType, typeof(IComparer<>))));
        if (comparer is null || TypeFacts.ElementOf(type) is not { } element)
            return null;
        Type key = comparer.PropertyType.GenericTypeArguments[0];
        Type value = key != element && TypeFacts.IsGeneric(element, typeof(KeyValuePair<,>)) ? element.GenericTypeArguments[1] : key;
        return (Accessor)Activator.CreateInstance(typeof(Accessor<,>).MakeGenericType(key, value), comparer)!;
    });

    private abstract class Accessor
    {
        public abstract object? Describe(object collection);

        /// <summary>Returns the elements in a new collection that is like the model, or null if that isn't possible.</summary>
        public abstract object? Copy(object elements, object model);
    }

    /// <summary>A read-only view, which has the comparer of the collection in its protected property.</summary>
    [RequiresUnreferencedCode(ReflectionSupport.Reason)]
    [RequiresDynamicCode(ReflectionSupport.Reason)]
    private sealed class Wrapper(PropertyInfo inner) : Accessor
    {
        public override object? Describe(object collection) => KeyComparers.Describe(inner.GetValue(collection)!);

        public override object? Copy(object elements, object model) => null;
    }

    [RequiresUnreferencedCode(ReflectionSupport.Reason)]
    [RequiresDynamicCode(ReflectionSupport.Reason)]
    private sealed class Accessor<TKey, TValue>(PropertyInfo comparer) : Accessor
    {
        private readonly bool _isOrder = comparer.PropertyType == typeof(IComparer<TKey>);

        public override object? Describe(object collection)
        {
            object? own = comparer.GetValue(collection);
            if (_isOrder && ReferenceEquals(own, Comparer<TKey>.Default))
                return DefaultOrder;
            if (!_isOrder && (ReferenceEquals(own, EqualityComparer<TKey>.Default) || ReferenceEquals(own, StringComparer.Ordinal)))
                return null;
            return own as StringComparer ?? (object?)own?.GetType();
        }

        public override object? Copy(object elements, object model)
        {
            try
            {
                IEnumerable? copy = (model, elements) switch
                {
                    (IImmutableSet<TKey> set, IEnumerable<TKey> keys) => set.Clear().Union(keys),
                    (IImmutableDictionary<TKey, TValue> map, IEnumerable<KeyValuePair<TKey, TValue>> pairs) => map.Clear().SetItems(pairs),
                    (_, IEnumerable<KeyValuePair<TKey, TValue>> pairs) => Fill(model, pairs),
                    (_, IEnumerable<TKey> keys) => Fill(model, keys),
                    _ => null,
                };
                return copy?.Cast<object>().Count() == ((IEnumerable)elements).Cast<object>().Count() ? copy : null;
            }
            catch (ArgumentException)
            {
                // The comparer finds two of the keys equal, or cannot compare them.
                return null;
            }
        }

        private ICollection<T>? Fill<T>(object model, IEnumerable<T> elements)
        {
            if (model.GetType().GetConstructor([comparer.PropertyType])?.Invoke([comparer.GetValue(model)]) is not ICollection<T> copy)
                return null;
            foreach (T element in elements)
                copy.Add(element);
            return copy;
        }
    }
}
