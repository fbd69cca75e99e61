using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>A place for the parts of values: the root, a member, or the elements of a collection in either. Thread-safe.</summary>
/// <remarks>
/// Whether a format restores a null, a class or a comparer depends on the place, but not on the rest of the value. One equal copy therefore
/// confirms such a <see cref="Shape"/> for all later values.
/// </remarks>
[RequiresUnreferencedCode(ReflectionSupport.Reason)]
[RequiresDynamicCode(ReflectionSupport.Reason)]
internal sealed class PlainSlot(PlainTypes types, Type declared, bool isMember)
{
    /// <summary>Ends the walk in a cycle. A deeper value may also exceed the limit of a format's reader.</summary>
    private const int MaxDepth = 24;

    /// <summary>Limits the memory for the types and comparers that an application generates.</summary>
    private const int MaxShapes = 64;

    private readonly bool _hasComparer = KeyComparers.AreSignificant(declared);
    private volatile Shape[] _confirmed = [];

    /// <summary>Whether every value in this place is plain.</summary>
    public bool IsSettled { get; private set; } = PlainTypes.IsScalar(declared);

    /// <summary>Only a member's null needs confirmation, because a format may omit it.</summary>
    private bool HasOneShape => declared.IsSealed && (!isMember || TypeFacts.DefaultOf(declared) is not null);

    /// <summary>Returns whether all parts of a value are plain and have confirmed shapes.</summary>
    /// <param name="value">The value.</param>
    /// <param name="maxParts">Keeps the walk linear although objects are shared.</param>
    /// <param name="confirms">Whether a copy of this value was equal.</param>
    public bool HoldsPlain(object? value, int maxParts, bool confirms) => Holds(value, ref maxParts, depth: 0, confirms);

    private bool Holds(object? value, ref int parts, int depth, bool confirms)
    {
        if (--parts < 0 || depth > MaxDepth || FindShape(value, confirms) is not { Members: { } members } shape)
            return false;
        foreach ((FieldInfo field, PlainSlot slot) in members)
        {
            if (!slot.IsSettled && !slot.Holds(field.GetValue(value), ref parts, depth + 1, confirms))
                return false;
        }

        if (shape.Elements is { } elements)
            return shape.Uninitialized?.Equals(value) is not true && elements.HoldsAll((IEnumerable)value!, ref parts, depth + 1, confirms);
        if (confirms && value is not null && HasOneShape && Array.TrueForAll(members, static member => member.Slot.IsSettled))
            IsSettled = true;
        return true;
    }

    private bool HoldsAll(IEnumerable collection, ref int parts, int depth, bool confirms)
    {
        IDictionary? map = collection as IDictionary;
        if (types.Format.ReservesKeys && map?.Keys is IEnumerable<string> keys && keys.Any(static key => key is ['$', ..]))
            return false;
        if (IsSettled)
            return true;

        // An index allocates no enumerator.
        if (map is null && collection is IList list)
        {
            int count = 0;
            while (count < list.Count && Holds(list[count], ref parts, depth, confirms))
                count++;
            return count == list.Count;
        }

        foreach (object? element in map?.Values ?? collection)
        {
            if (!Holds(element, ref parts, depth, confirms))
                return false;
        }

        return true;
    }

    /// <summary>If a race loses a new shape, another copy confirms it again.</summary>
    private Shape? FindShape(object? value, bool confirms)
    {
        Type? type = value?.GetType();
        object? comparer = _hasComparer && value is not null ? KeyComparers.Describe(value) : null;
        foreach (Shape confirmed in _confirmed)
        {
            if (confirmed.Type == type && Equals(confirmed.Comparer, comparer))
                return confirmed;
        }

        if (!confirms || _confirmed.Length >= MaxShapes)
            return null;
        Shape shape = type is null ? new(null, null, [])
            : PlainTypes.IsCollection(type) ? new(type, comparer, [], ElementsOf(type), TypeFacts.DefaultOf(type))
            : new(type, comparer, types.MembersOf(type));
        _confirmed = [.. _confirmed, shape];
        return shape;
    }

    private PlainSlot ElementsOf(Type collection)
    {
        Type element = TypeFacts.ElementOf(declared) ?? TypeFacts.ElementOf(collection)!;
        bool isPair = collection.IsAssignableTo(typeof(IDictionary)) && TypeFacts.IsGeneric(element, typeof(KeyValuePair<,>));
        return new(types, isPair ? element.GenericTypeArguments[1] : element, isMember: false);
    }

    /// <param name="Type">The class, or null for null.</param>
    /// <param name="Comparer">The description of a collection's comparer.</param>
    /// <param name="Members">The members that need a walk, or null if the class isn't plain.</param>
    /// <param name="Elements">The place of a collection's elements.</param>
    /// <param name="Uninitialized">The value of a collection that is a struct and cannot be enumerated.</param>
    private sealed record Shape(
        Type? Type, object? Comparer, (FieldInfo, PlainSlot Slot)[]? Members, PlainSlot? Elements = null, object? Uninitialized = null);
}
