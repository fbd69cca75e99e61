using System.ComponentModel;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Grid.Client.Serialization;

/// <summary>Decides whether a cache may return one deserialized object to several callers.</summary>
internal static class Immutability<T>
{
    /// <summary>True for strings, value types without references, and sealed types with <c>[ImmutableObject(true)]</c>.</summary>
    public static readonly bool IsImmutable = typeof(T) == typeof(string)
        || !RuntimeHelpers.IsReferenceOrContainsReferences<T>()
        || (typeof(T).IsSealed && typeof(T).GetCustomAttribute<ImmutableObjectAttribute>()?.Immutable == true);
}
