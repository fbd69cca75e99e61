using System.Collections.Concurrent;
using System.Reflection;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>What must be checked in a field.</summary>
[Flags]
internal enum FieldRisks
{
    /// <summary>The application excludes the field, or its converter is responsible for it.</summary>
    None = 0,

    /// <summary>The format restores the field, but may lose the types and comparers of its parts.</summary>
    Parts = 1,

    /// <summary>The format omits a default value, so that an initializer may replace it.</summary>
    Default = 2,

    /// <summary>The format may not restore the field at all.</summary>
    Value = 4,
}

/// <summary>Detects the parts of a value that a format would not return as they were written. Thread-safe.</summary>
/// <remarks>
/// The verdict comes from a deserialized copy. That copy is made only for a value with a field that the format may skip, or with a runtime
/// type or a comparer that is new in its member. Other values cost a walk over their objects, and sealed types cost nothing.
/// </remarks>
internal abstract class LossCheck
{
    private readonly ConcurrentDictionary<Type, TypeShape> _shapes = new();
    private readonly ConcurrentDictionary<Type, ValueSlot> _roots = new();

    /// <summary>Whether the format restores the runtime type of every part that it can write.</summary>
    public virtual bool KeepsTypes => false;

    /// <summary>Tells the user how to store a field.</summary>
    public abstract string FieldRemedy { get; }

    /// <summary>Tells the user how to store a derived type.</summary>
    public abstract string TypeRemedy { get; }

    /// <summary>Returns the first loss in a value and its remedy, or null if there is none.</summary>
    /// <param name="value">The value.</param>
    /// <param name="written">Its bytes.</param>
    /// <param name="read">Deserializes the bytes.</param>
    /// <param name="objects">The objects that were written, if the serializer reports them.</param>
    public string? Find<T>(
        T value, ReadOnlySpan<byte> written, Func<ReadOnlySpan<byte>, T> read, ReadOnlySpan<WrittenObject> objects = default)
    {
        bool isReading = false;
        try
        {
            bool hasReplacement = written.IndexOf("\uFFFD"u8) >= 0 || written.IndexOf(@"\uFFFD"u8) >= 0;
            if (hasReplacement && ValueDigest.HasBrokenText(value, this))
                return "a string has half of a surrogate pair, which is read back as U+FFFD. Shorten strings only between characters";
            ValueSlot root = _roots.GetOrAdd(typeof(T), static (type, check) => new(check, type, type.Name, FieldRisks.Parts), this);
            if (root.IsSettled || value is null || !ValueWalk.HasUnverified(value, root, objects))
                return null;
            isReading = true;
            T copy = read(written);
            isReading = false;
            return Compare(ValueWalk.Observe(value, root, objects), [.. ValueWalk.Observe(copy, root, [])]);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // The check enumerates collections that the serializer skips. If one of them throws, the write is still valid.
            return isReading ? $"it cannot be read back: {failure.Message.TrimEnd('.')}" : null;
        }
    }

    public TypeShape ShapeOf(Type type) => _shapes.GetOrAdd(type, static (type, check) => new TypeShape(check, type), this);

    /// <summary>Returns whether the format writes a type as a whole: a scalar, or with a converter or a codec of its own.</summary>
    public abstract bool IsOpaque(Type type);

    /// <summary>Classifies a field of a type that isn't opaque.</summary>
    public abstract FieldRisks RisksOf(Type type, FieldInfo field);

    /// <summary>Returns whether the format reads a type of stack in the order in which it was written.</summary>
    public abstract bool KeepsOrder(Type stack);

    private string? Compare(List<Observation> expected, HashSet<Observation> restored)
    {
        foreach (Observation observation in expected)
        {
            if (observation.Aspect != Aspect.Readable && !restored.Contains(observation))
                return Describe(observation);
        }

        expected.ForEach(static observation => observation.Slot.Verify(observation));
        return null;
    }

    private string Describe(Observation lost) => lost.Aspect switch
    {
        Aspect.Type or Aspect.Truncated =>
            $"a {((Type)lost.Detail!).Name} in {lost.Slot.Name} is read back as another type. {TypeRemedy}",
        Aspect.Comparer => $"{lost.Slot.Name} is read back with another comparer. Use the same one in the member's initializer",
        Aspect.Default => $"the default value of {lost.Slot.Name} is omitted, and read back as another value. Remove its initializer, or " +
            "let the serializer write default values",
        _ when lost.Slot.Declared == typeof(object) => $"{lost.Slot.Name} is declared as object, and read back as another value. " +
            "Declare its concrete type",
        _ when TypeFacts.IsStack(lost.Slot.Declared) && !KeepsOrder(lost.Slot.Declared) =>
            $"{lost.Slot.Name} is read back in another order. Store a list",
        _ => $"{lost.Slot.Name} is read back with another value. {FieldRemedy}",
    };
}
