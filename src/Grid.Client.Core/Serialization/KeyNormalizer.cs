using System.Diagnostics.CodeAnalysis;

namespace Grid.Client.Serialization;

/// <summary>Maps keys that are equal, but that a serializer would distinguish, to one normal key. Thread-safe.</summary>
[RequiresUnreferencedCode(ReflectionSupport.Reason)]
[RequiresDynamicCode(ReflectionSupport.Reason)]
internal static class KeyNormalizer<T>
{
    /// <summary>Returns whether a key or an element of this type is normal.</summary>
    public static readonly Func<T, KeyParts, bool> Check = KeyParts.Compile<T>(typeof(T));

    /// <summary>Returns true if <see cref="Normalize"/> has nothing to change or refuse. Does not allocate.</summary>
    /// <param name="key">The key.</param>
    /// <param name="tracksReferences">Whether the serializer writes a back reference for an instance that occurs twice.</param>
    public static bool IsNormal(T key, bool tracksReferences)
    {
        KeyParts parts = KeyParts.Take(tracksReferences);
        bool isNormal = Check(key, parts);
        parts.Return();
        return isNormal;
    }

    /// <summary>Returns the key if it is normal, or else a normal copy.</summary>
    /// <exception cref="NotSupportedException">A part of the key has no normal form.</exception>
    public static T Normalize(T key, bool tracksReferences)
    {
        if (IsNormal(key, tracksReferences))
            return key;
        bool isCopiedCompletely = KeyDepth.Of(key) <= KeyParts.MaxDepth;
        T copy = (T)KeyParts.Copy(key, depth: 0)!;
        if (tracksReferences)
            KeyParts.RequireDistinctOpaqueParts(copy, new(ReferenceEqualityComparer.Instance));
        return isCopiedCompletely || IsNormal(copy, tracksReferences) ? copy : throw new NotSupportedException(
            $"only the first {KeyParts.MaxDepth} levels of a key are normalized, so an equal key could address another entry. Flatten " +
            "the key, or give its deeper parts their normal form, such as UTC for times.");
    }
}
