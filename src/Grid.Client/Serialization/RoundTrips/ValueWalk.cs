using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Visits the parts of a value that a format can lose. It reads fields, so it runs no getter. Not thread-safe.</summary>
internal sealed class ValueWalk
{
    private const int MaxDepth = 128;
    private const int MaxKeptObjects = 1024;

    [ThreadStatic]
    private static ValueWalk? _idle;

    /// <summary>Some formats store cycles and shared objects.</summary>
    private readonly HashSet<Visited> _visited = [];

    /// <summary>The facts so far, or null if the walk only looks for one that isn't verified.</summary>
    private List<Observation>? _observations;
    private bool _hasUnverified;
    private bool _hasLazySequence;

    /// <summary>Returns whether a value has a fact that no copy has confirmed.</summary>
    public static bool HasUnverified(object value, ValueSlot root, ReadOnlySpan<WrittenObject> objects)
    {
        ValueWalk walk = _idle ?? new();
        _idle = null;
        walk._hasUnverified = false;
        walk.VisitAll(value, root, objects);
        if (walk._visited.Count <= MaxKeptObjects)
        {
            walk._visited.Clear();
            _idle = walk;
        }

        return walk._hasUnverified;
    }

    /// <summary>Returns the facts about a value, those of an object before those of its parts.</summary>
    public static List<Observation> Observe(object? value, ValueSlot root, ReadOnlySpan<WrittenObject> objects)
    {
        ValueWalk walk = new() { _observations = [] };
        walk.VisitAll(value, root, objects);
        return walk._observations;
    }

    /// <summary>A copy is compared in all places, because another thread can settle one between the two walks.</summary>
    private bool Skips(ValueSlot slot) => _observations is null ? _hasUnverified || slot.IsSettled : slot.Risks == FieldRisks.None;

    private void VisitAll(object? value, ValueSlot root, ReadOnlySpan<WrittenObject> objects)
    {
        _hasLazySequence = false;
        Visit(value, root, depth: 0);
        foreach ((object instance, Type contract, _) in _hasLazySequence ? objects : [])
        {
            // No copy has this fact, because it is read with the same contract.
            if (instance.GetType() != contract)
                Note(new(root, Aspect.Truncated, instance.GetType()));
            else if (instance is ValueType || _visited.Add(new Visited(instance, null)))
                VisitChildren(instance, root, root.Check.ShapeOf(contract), depth: 1);
        }
    }

    private void Visit(object? value, ValueSlot slot, int depth)
    {
        if (slot.Risks.HasFlag(FieldRisks.Value))
        {
            Note(new(slot, Aspect.Value, value is null));
            if (_observations is not null && ValueDigest.Of(value, slot.Check) is { } digest)
                Note(new(slot, Aspect.Value, digest));
            return;
        }

        if (slot.Risks.HasFlag(FieldRisks.Default) && Equals(value, slot.Default))
            Note(new(slot, Aspect.Default, null));
        else if (value is not null && slot.Risks.HasFlag(FieldRisks.Parts) && depth < MaxDepth)
            VisitParts(value, slot, depth + 1);
    }

    private void VisitParts(object value, ValueSlot slot, int depth)
    {
        TypeShape shape = slot.ShapeOf(value.GetType());
        _hasLazySequence |= shape.IsLazy;
        if (!slot.Check.KeepsTypes)
            Note(new(slot, shape.IsLibrary ? Aspect.Readable : Aspect.Type, shape.Type));
        if (slot.HasComparer && DescribeComparer(value, slot) is var comparer && (comparer is not null || !slot.Check.KeepsTypes))
            Note(new(slot, Aspect.Comparer, comparer));

        // The constructor of the application's own collection may add elements.
        if (!shape.IsLibrary && shape.ElementType is not null)
            _observations?.Add(new(slot, Aspect.Value, shape.ElementsOf(value).Cast<object>().Count()));
        bool mayRecur = shape.Fields.Length > 0 || (shape.ElementType is not null && !slot.ElementsOf(shape).Declared.IsSealed);
        if (mayRecur && value is not ValueType && !_visited.Add(new Visited(value, shape.ElementType is null ? null : slot)))
            return;
        VisitChildren(value, slot, shape, depth);
        if (_observations is null && !_hasUnverified)
            slot.TrySettle(shape);
    }

    private void VisitChildren(object value, ValueSlot slot, TypeShape shape, int depth)
    {
        foreach ((FieldInfo field, ValueSlot own) in shape.Fields)
        {
            if (!Skips(own))
                Visit(field.GetValue(value), own, depth);
        }

        if (shape.ElementType is null || !shape.HasElements(value))
            return;
        if (shape.KeyType is not null && !Skips(slot.KeysOf(shape)))
            VisitElements(shape.KeysOf(value), slot.KeysOf(shape), depth);
        if (!Skips(slot.ElementsOf(shape)))
            VisitElements(shape.ElementsOf(value), slot.ElementsOf(shape), depth);
    }

    private void VisitElements(IEnumerable elements, ValueSlot slot, int depth)
    {
        // An index allocates no enumerator.
        if (elements is IReadOnlyList<object?> list)
        {
            for (int i = 0; i < list.Count && !Skips(slot); i++)
                Visit(list[i], slot, depth);
            return;
        }

        foreach (object? element in elements)
        {
            if (Skips(slot))
                return;
            Visit(element, slot, depth);
        }
    }

    /// <summary>A collection that is only read keeps the order of its elements without a comparer.</summary>
    private static object? DescribeComparer(object collection, ValueSlot slot) => KeyComparers.Describe(collection) is { } comparer
        && (comparer != KeyComparers.DefaultOrder || !slot.Declared.Name.StartsWith("IReadOnly", StringComparison.Ordinal))
            ? comparer
            : null;

    private void Note(in Observation observation)
    {
        if (_observations is not null)
            _observations.Add(observation);
        else if (!observation.Slot.IsVerified(observation))
            _hasUnverified = true;
    }

    /// <summary>An object, and for a collection its place, which the facts about its elements belong to.</summary>
    private readonly record struct Visited(object Instance, ValueSlot? Slot)
    {
        public bool Equals(Visited other) => ReferenceEquals(Instance, other.Instance) && Slot == other.Slot;

        public override int GetHashCode() => RuntimeHelpers.GetHashCode(Instance);
    }
}
