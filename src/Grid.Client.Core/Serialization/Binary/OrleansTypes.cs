using System.Collections.Concurrent;

namespace Grid.Client.Serialization.Binary;

/// <summary>Knows, without Orleans, for which types Orleans has a codec. A test compares it with Orleans. Thread-safe.</summary>
/// <remarks>It uses only names and attributes, which trimming keeps. It cannot know the codecs that an application registers.</remarks>
internal static class OrleansTypes
{
    private static readonly ConcurrentDictionary<Type, bool> Known = new();

    /// <summary>Returns whether Orleans can create a codec for a declared type. That codec can still fail for a value.</summary>
    public static bool HasCodec(Type type) => Known.GetOrAdd(type, static type => NeedsCodecsOfParts(type)
        ? Array.TrueForAll(type.IsArray ? [type.GetElementType()!] : type.GenericTypeArguments, HasCodec)
        : type == typeof(object) || type.IsAbstract || type.IsEnum || IsGenerated(type) || IsContainer(type) || IsSupported(type));

    /// <summary>Returns whether a type has <c>[GenerateSerializer]</c>.</summary>
    public static bool IsGenerated(Type type) =>
        type.CustomAttributes.Any(static one => one.AttributeType is { Namespace: "Orleans", Name: "GenerateSerializerAttribute" });

    /// <summary>Returns whether a type has a codec only if all of its parts do.</summary>
    public static bool NeedsCodecsOfParts(Type type) => type.IsArray || (type.IsGenericType && type.Namespace switch
    {
        "System" => NameOf(type) is "Nullable" or "Tuple" or "ValueTuple" or "ArraySegment" or "Memory" or "ReadOnlyMemory",
        "System.Collections.Generic" =>
            !type.IsNested && NameOf(type) is "List" or "Dictionary" or "HashSet" or "Queue" or "Stack" or "KeyValuePair",
        "System.Collections.ObjectModel" => NameOf(type) is "Collection",
        _ => false,
    });

    /// <summary>Returns whether a collection has a codec that looks for those of its elements only when it writes.</summary>
    private static bool IsContainer(Type type) => type.IsGenericType && type.Namespace switch
    {
        "System.Collections.Generic" => NameOf(type) is "SortedDictionary" or "SortedList" or "SortedSet",
        "System.Collections.Concurrent" => NameOf(type) is "ConcurrentDictionary" or "ConcurrentQueue",
        "System.Collections.ObjectModel" => NameOf(type) is "ReadOnlyCollection" or "ReadOnlyDictionary",
        "System.Collections.Immutable" or "System.Collections.Frozen" => !type.IsNested,
        _ => false,
    };

    /// <summary>Some of these codecs also write derived types.</summary>
    private static bool IsSupported(Type type) => (type.BaseType is { } parent && IsSupported(parent)) || type.Namespace switch
    {
        "System" => (type.IsPrimitive && type != typeof(nint) && type != typeof(nuint)) || type.Name
            is "String" or "Decimal" or "Half" or "Int128" or "UInt128" or "Guid" or "DateTime" or "DateTimeOffset" or "DateOnly"
            or "TimeOnly" or "TimeSpan" or "Uri" or "Version" or "Type" or "Exception" or "ValueTuple" or "StringComparer",
        "System.Collections" => type.Name is "ArrayList" or "BitArray",
        "System.Collections.Specialized" => type.Name is "BitVector32" or "NameValueCollection",
        "System.Globalization" => type.Name is "CompareInfo" or "CultureInfo",
        "System.Net" => type.Name is "IPAddress" or "IPEndPoint",
        "System.Numerics" => type.Name is "BigInteger",
        "System.Threading" => type.Name is "CancellationToken",
        "Grid.Client" => type.Name is nameof(KeyspaceSettings) or nameof(BackingStoreStatus) or nameof(GridFailure),
        var name => name?.Split('.')[0] is "Orleans" && type.Assembly.FullName!.StartsWith("Orleans.", StringComparison.Ordinal),
    };

    private static string NameOf(Type type) => type.Name.Split('`')[0];
}
