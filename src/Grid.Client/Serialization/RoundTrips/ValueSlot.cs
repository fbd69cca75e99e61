namespace Grid.Client.Serialization.RoundTrips;

/// <summary>A property of a part of a value.</summary>
internal enum Aspect
{
    /// <summary>Its class, which belongs to a library. The copy can have another one, such as a list for an array.</summary>
    Readable,

    /// <summary>Its class.</summary>
    Type,

    /// <summary>Its class, of which only the members of a base class were written.</summary>
    Truncated,

    /// <summary>The description of its comparer.</summary>
    Comparer,

    /// <summary>That it has the default value.</summary>
    Default,

    /// <summary>Its digest.</summary>
    Value,
}

/// <summary>A fact about a value that its copy must share. It has no position, because collections can change their order.</summary>
internal readonly record struct Observation(ValueSlot Slot, Aspect Aspect, object? Detail);

/// <summary>A place for the parts of values: the root, a field, or the keys or elements of a collection in either. Thread-safe.</summary>
internal sealed class ValueSlot
{
    /// <summary>Limits the memory for the types and comparers that an application generates.</summary>
    private const int MaxVerified = 256;

    private volatile Observation[] _verified = [];
    private volatile TypeShape? _lastShape;
    private volatile ValueSlot? _keys;
    private volatile ValueSlot? _elements;

    public ValueSlot(LossCheck check, Type declared, string name, FieldRisks risks)
    {
        Check = check;
        Declared = Nullable.GetUnderlyingType(declared) ?? declared;
        Name = name;
        Default = risks.HasFlag(FieldRisks.Default) ? TypeFacts.DefaultOf(declared) : null;
        if (risks.HasFlag(FieldRisks.Parts))
        {
            bool isOpaque = Declared != typeof(object) && check.IsOpaque(Declared);
            bool dependsOnValue = Declared == typeof(object)
                ? !check.KeepsTypes
                : TypeFacts.IsStack(Declared) && !check.KeepsOrder(Declared);
            risks = isOpaque ? risks & ~FieldRisks.Parts : dependsOnValue ? FieldRisks.Value : risks;
        }

        Risks = risks;
        HasComparer = risks.HasFlag(FieldRisks.Parts) && KeyComparers.ArePossible(Declared);
        IsSettled = risks == FieldRisks.None;
    }

    public LossCheck Check { get; }

    public Type Declared { get; }

    public string Name { get; }

    public FieldRisks Risks { get; }

    /// <summary>The value that the format omits, if it has that risk.</summary>
    public object? Default { get; }

    public bool HasComparer { get; }

    /// <summary>Whether no value in this place needs another check.</summary>
    public bool IsSettled { get; private set; }

    public TypeShape ShapeOf(Type type) => _lastShape is { } last && last.Type == type ? last : _lastShape = Check.ShapeOf(type);

    public ValueSlot KeysOf(TypeShape shape) => _keys ??= new(Check, shape.KeyType!, Name, FieldRisks.Parts);

    public ValueSlot ElementsOf(TypeShape shape) =>
        _elements ??= new(Check, DeclaredElement() ?? shape.ElementType!, Name, FieldRisks.Parts);

    public bool IsVerified(in Observation observation)
    {
        foreach (ref readonly Observation verified in _verified.AsSpan())
        {
            if (verified.Aspect == observation.Aspect && Equals(verified.Detail, observation.Detail))
                return true;
        }

        return false;
    }

    /// <summary>Records that a copy had the same fact. If a race loses the record, the fact is only checked again.</summary>
    public void Verify(in Observation observation)
    {
        if (observation.Aspect == Aspect.Value || _verified.Length >= MaxVerified || IsVerified(observation))
            return;
        _verified = [.. _verified, observation];
    }

    /// <summary>Stops the checks of a place that can hold only one type, once that type and all of its fields need none.</summary>
    public void TrySettle(TypeShape shape)
    {
        if (Declared.IsSealed && Risks == FieldRisks.Parts && !HasComparer)
        {
            IsSettled = Array.TrueForAll(shape.Fields, static field => field.Slot.IsSettled)
                && (shape.ElementType is null || _elements is { IsSettled: true }) && shape.KeyType is null && !shape.IsLazy;
        }
    }

    /// <summary>An array or a read-only interface can hold a collection of a derived element type.</summary>
    private Type? DeclaredElement() => TypeFacts.ElementOf(Declared) is not { } element ? (Declared == typeof(object) ? Declared : null)
        : TypeFacts.IsGeneric(element, typeof(KeyValuePair<,>)) ? element.GenericTypeArguments[1]
        : element;
}
