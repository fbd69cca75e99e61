using System.Text;

namespace Grid.Journaling;

/// <summary>Converts between a journal's ID and its two keys, which share a hash tag and therefore a shard.</summary>
/// <remarks>The keys are part of the stored format.</remarks>
internal static class JournalKeys
{
    private const string HeaderPrefix = "header:{";
    private const string SegmentsPrefix = "segments:{";

    /// <summary>Throws for an unpaired surrogate. Replacing it would give different IDs the same key.</summary>
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <exception cref="ArgumentException">The ID is not valid Unicode.</exception>
    public static byte[] HeaderOf(string id) => StrictUtf8.GetBytes($"{HeaderPrefix}{Escape(id)}}}");

    /// <exception cref="ArgumentException">The ID is not valid Unicode.</exception>
    public static byte[] SegmentsOf(string id) => StrictUtf8.GetBytes($"{SegmentsPrefix}{Escape(id)}}}");

    /// <summary>Returns the common start of the header keys of all IDs with a prefix.</summary>
    /// <exception cref="ArgumentException">The prefix is not valid Unicode.</exception>
    public static byte[] HeadersWithPrefix(string prefix) => StrictUtf8.GetBytes(HeaderPrefix + Escape(prefix));

    /// <summary>Returns the ID in a header's key.</summary>
    public static string IdOf(ReadOnlySpan<byte> headerKey) => StrictUtf8.GetString(headerKey[HeaderPrefix.Length..^1])
        .Replace("%7D", "}", StringComparison.Ordinal)
        .Replace("%25", "%", StringComparison.Ordinal);

    /// <summary>Escapes the brace that would end the hash tag early.</summary>
    private static string Escape(string id) => id
        .Replace("%", "%25", StringComparison.Ordinal)
        .Replace("}", "%7D", StringComparison.Ordinal);
}
