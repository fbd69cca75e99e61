using System.Collections;
using System.IO.Hashing;
using System.Reflection;
using System.Text;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Hashes the content of a value, to compare it with a copy although its types lack equality. Not thread-safe.</summary>
internal sealed class ValueDigest(LossCheck check)
{
    private const int MaxDepth = 32;

    /// <summary>A field can lead to all of an application's services.</summary>
    private const int MaxParts = 100_000;

    private readonly HashSet<object> _ancestors = new(ReferenceEqualityComparer.Instance);
    private int _parts;
    private bool _hasBrokenText;

    /// <summary>Returns a hash that is valid in this process, or null if the value is too large or has a lazy sequence.</summary>
    public static int? Of(object? value, LossCheck check)
    {
        ValueDigest digest = new(check);
        int hash = digest.Hash(value);
        return digest._parts > MaxParts ? null : hash;
    }

    /// <summary>Returns whether a value has a string with half of a surrogate pair, which UTF-8 cannot encode.</summary>
    public static bool HasBrokenText(object? value, LossCheck check)
    {
        ValueDigest digest = new(check);
        digest.Hash(value);
        return digest._hasBrokenText;
    }

    private int Hash(object? value)
    {
        if (value is null || ++_parts > MaxParts)
            return 0;
        if (value is byte[] bytes)
            return (int)XxHash32.HashToUInt32(bytes);
        _hasBrokenText |= value is string text && Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text)) != text;
        TypeShape shape = check.ShapeOf(value.GetType());
        if (value is string or Enum || (shape.IsLibrary && value is ValueType and IFormattable))
            return HashCode.Combine(shape.Type, value);
        if (shape is { IsLibrary: true, IsSequence: false, Content: [] })
            return HashCode.Combine(shape.Type, value.ToString());
        if (shape is { IsLibrary: true, IsLazy: true })
            _parts = MaxParts + 1;
        if (_ancestors.Count >= MaxDepth || !_ancestors.Add(value))
            return 1;
        int hash = shape.IsLibrary ? 1 : shape.Type.GetHashCode();
        foreach (FieldInfo field in shape.Content)
            hash = HashCode.Combine(hash, Hash(field.GetValue(value)));
        if (shape.HasElements(value))
            hash = HashElements((IEnumerable)value, shape.IsUnordered, HashCode.Combine(hash, KeyComparers.Describe(value)));
        _ancestors.Remove(value);
        return hash;
    }

    private int HashElements(IEnumerable elements, bool isUnordered, int hash)
    {
        foreach (object? element in elements)
        {
            if (_parts > MaxParts)
                break;
            hash = isUnordered ? unchecked(hash + Hash(element)) : HashCode.Combine(hash, Hash(element));
        }

        return hash;
    }
}
