using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using System.Text.Json;

namespace Grid.Formats.Queries;

/// <summary>Steps through the members of a JSON object or the elements of an array, without parsing or validating their values.</summary>
/// <remarks>It is several times as fast as <see cref="Utf8JsonReader"/>, because a query skips most of each entry.</remarks>
internal ref struct JsonScanner(ReadOnlySpan<byte> json)
{
    private readonly ReadOnlySpan<byte> _json = json;
    private int _position = 1;

    /// <summary>The current member's name, without quotes and still escaped.</summary>
    public ReadOnlySpan<byte> Name { get; private set; }

    public bool IsNameEscaped { get; private set; }

    public int ValueStart { get; private set; }

    public readonly ReadOnlySpan<byte> Value => _json[ValueStart.._position];

    /// <summary>Returns a stored value without its byte order mark and surrounding white space.</summary>
    public static ReadOnlySpan<byte> Trim(ReadOnlySpan<byte> stored) => stored is [(byte)'{', ..]
        ? stored
        : (stored is [0xEF, 0xBB, 0xBF, ..] ? stored[3..] : stored).Trim(" \t\r\n"u8);

    /// <summary>Checks that bytes are exactly one JSON value.</summary>
    /// <param name="json">The bytes.</param>
    /// <param name="maxDepth">The limit for nesting, or 0 for the default of 64.</param>
    /// <exception cref="JsonException">They are not.</exception>
    public static void Validate(ReadOnlySpan<byte> json, int maxDepth = 0)
    {
        for (Utf8JsonReader reader = new(json, new JsonReaderOptions { MaxDepth = maxDepth }); reader.Read();)
            reader.Skip();
    }

    /// <summary>Returns the position of the object that has an <c>$id</c>, or -1.</summary>
    /// <param name="json">The document.</param>
    /// <param name="id">The JSON of the ID.</param>
    public static int FindObject(ReadOnlySpan<byte> json, ReadOnlySpan<byte> id)
    {
        for (int from = 0, at; (at = json[from..].IndexOf("\"$id\""u8)) >= 0; from += at + 1)
        {
            int start = json[..(from + at)].TrimEnd(" \t\r\n"u8).Length - 1;
            if (start < 0 || json[start] != '{')
                continue;
            JsonScanner members = new(json[start..]);
            if (members.MoveNext() && members.Value.SequenceEqual(id))
                return start;
        }

        return -1;
    }

    /// <summary>Returns the position after the value that starts at a position.</summary>
    /// <exception cref="JsonException">The JSON is malformed.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int SkipValue(ReadOnlySpan<byte> json, int at) => json[at] switch
    {
        (byte)'"' => SkipString(json, at + 1, out _),
        (byte)'{' or (byte)'[' => SkipContainer(json, at),
        _ => SkipLiteral(json, at),
    };

    /// <exception cref="JsonException">The JSON is malformed.</exception>
    public bool MoveNext()
    {
        ReadOnlySpan<byte> json = _json;
        int at = SkipSpace(json, _position);
        if (json[at] is (byte)'}' or (byte)']')
            return false;
        if (_position > 1)
            at = SkipSpace(json, Expect(json, at, ','));
        if (json[0] == '{')
        {
            int start = Expect(json, at, '"');
            at = SkipString(json, start, out bool isEscaped);
            Name = json[start..(at - 1)];
            IsNameEscaped = isEscaped;
            at = SkipSpace(json, Expect(json, SkipSpace(json, at), ':'));
        }

        (ValueStart, _position) = (at, SkipValue(json, at));
        return true;
    }

    private static JsonException Malformed() => new("The JSON is malformed.");

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Expect(ReadOnlySpan<byte> json, int at, char expected) => json[at] == expected ? at + 1 : throw Malformed();

    /// <summary>Returns the position of the next token.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int SkipSpace(ReadOnlySpan<byte> json, int at) =>
        (uint)at < (uint)json.Length && json[at] > ' ' ? at : SkipAnySpace(json, at);

    private static int SkipAnySpace(ReadOnlySpan<byte> json, int at)
    {
        for (; (uint)at < (uint)json.Length; at++)
        {
            if (json[at] > ' ')
                return at;
        }

        throw Malformed();
    }

    /// <summary>Returns the position after a string's closing quote. Most strings are short and have no escapes, which spares a call.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int SkipString(ReadOnlySpan<byte> json, int at, out bool isEscaped)
    {
        for (isEscaped = false; json.Length - at >= Vector128<byte>.Count; at += Vector128<byte>.Count)
        {
            var bytes = Vector128.Create(json.Slice(at, Vector128<byte>.Count));
            uint found = (Is(bytes, '"') | Is(bytes, '\\')).ExtractMostSignificantBits();
            if (found == 0)
                continue;
            at += BitOperations.TrailingZeroCount(found);
            if (json[at] == '"')
                return at + 1;
            break;
        }

        return SkipAnyString(json, at, out isEscaped);
    }

    private static int SkipAnyString(ReadOnlySpan<byte> json, int at, out bool isEscaped)
    {
        isEscaped = false;
        while (at < json.Length && json[at..].IndexOfAny((byte)'"', (byte)'\\') is >= 0 and var found)
        {
            at += found;
            if (json[at] == '"')
                return at + 1;
            (at, isEscaped) = (at + 2, true);
        }

        throw Malformed();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<byte> Is(Vector128<byte> bytes, char wanted) => Vector128.Equals(bytes, Vector128.Create((byte)wanted));

    /// <summary>Skips a number or keyword. Their lengths vary, so a loop over their bytes would mispredict its last branch.</summary>
    private static int SkipLiteral(ReadOnlySpan<byte> json, int start)
    {
        int at = start;
        if (json.Length - at >= Vector128<byte>.Count)
        {
            var bytes = Vector128.Create(json.Slice(at, Vector128<byte>.Count));
            Vector128<byte> ends = Vector128.LessThanOrEqual(bytes, Vector128.Create((byte)' '))
                | Is(bytes, ',') | Is(bytes, '}') | Is(bytes, ']');
            at += BitOperations.TrailingZeroCount(ends.ExtractMostSignificantBits() | (1u << Vector128<byte>.Count));
        }

        while ((uint)at < (uint)json.Length && json[at] is > (byte)' ' and not ((byte)',' or (byte)'}' or (byte)']'))
            at++;
        return at > start ? at : throw Malformed();
    }

    private static int SkipContainer(ReadOnlySpan<byte> json, int at)
    {
        for (int depth = 0; (uint)at < (uint)json.Length;)
        {
            byte next = json[at++];
            if (next == '"')
                at = SkipString(json, at, out _);
            else if (next is (byte)'{' or (byte)'[')
                depth++;
            else if (next is (byte)'}' or (byte)']' && --depth == 0)
                return at;
        }

        throw Malformed();
    }
}
