using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using Grid.Formats.Buffers;
using Grid.Formats.Queries;

namespace Grid.Formats.Patches;

/// <summary>Writes the values that a patch computes, as System.Text.Json does.</summary>
/// <remarks>The methods throw <see cref="EvaluationException"/> for a value that its member cannot hold.</remarks>
internal static class ComputedJson
{
    private const int MaxTextBytes = 64 << 20;

    /// <summary>The most bytes that the escape sequence of one byte has.</summary>
    private const int MaxEscapedBytes = 6;

    /// <summary>Returns the JSON of the value that an edit has computed.</summary>
    public static byte[] Of(in QueryValue value, PatchEdit edit) => (edit.Kind, value.Kind) switch
    {
        (_, ValueKind.Null) when edit.AllowsNull => "null"u8.ToArray(),
        (EditKind.SetText, ValueKind.Text) => Quote(value.Bytes),
        (EditKind.SetBoolean, ValueKind.Boolean) => value.IsTrue ? "true"u8.ToArray() : "false"u8.ToArray(),
        (EditKind.SetNumber, _) when value.IsNumber => Encoding.ASCII.GetBytes(TryFormat(value, edit.Number)
            ?? throw new EvaluationException($"the new value of {edit.Describe(edit.Path.Length)} does not fit in {edit.Number}")),
        _ => throw new EvaluationException($"the new value of {edit.Describe(edit.Path.Length)} is null or has another type"),
    };

    /// <summary>Returns text as a JSON string.</summary>
    public static byte[] Quote(ReadOnlySpan<byte> text)
    {
        if (text.Length > MaxTextBytes || !Utf8.IsValid(text))
            throw new EvaluationException($"a new string has more than {MaxTextBytes >> 20} MiB, or is not valid UTF-8");
        CallMemory.Check((long)MaxEscapedBytes * text.Length);
        return [(byte)'"', .. JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping).EncodedUtf8Bytes, (byte)'"'];
    }

    private static string? TryFormat(in QueryValue value, NumberType type) => type switch
    {
        NumberType.Double => double.IsFinite(value.Double) ? value.Double.ToString(CultureInfo.InvariantCulture) : null,
        NumberType.Single => float.IsFinite((float)value.Double) ? ((float)value.Double).ToString(CultureInfo.InvariantCulture) : null,
        _ when value.IsFloatingPoint => null,
        NumberType.Decimal => value.Decimal.ToString(CultureInfo.InvariantCulture),
        _ => NumberFunctions.Fits(value.Decimal, type) ? decimal.Truncate(value.Decimal).ToString(CultureInfo.InvariantCulture) : null,
    };
}
