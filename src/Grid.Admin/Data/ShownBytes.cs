using System.Text;

namespace Grid.Admin.Data;

/// <summary>Stored bytes as the page shows them.</summary>
/// <param name="Text">The start of the value as text, or in hexadecimal if it is binary.</param>
/// <param name="Bytes">The length of the stored bytes.</param>
/// <param name="IsEditable">Whether the text is the whole value, and survives a browser's text field.</param>
/// <param name="Format">How the value is stored.</param>
/// <param name="IsTruncated">Whether the text is only the start of the value.</param>
internal sealed record ShownBytes(string Text, long Bytes, bool IsEditable, ValueFormat Format, bool IsTruncated)
{
    public const int MaxEditableBytes = 16 << 10;

    /// <summary>The length of a value in the table of results.</summary>
    public const int MaxPreviewBytes = 200;

    private const int MaxBinaryBytes = 256;

    public static ShownBytes Of(ReadOnlySpan<byte> bytes, int maxBytes = MaxEditableBytes)
    {
        ValueFormat format = ValueFormats.Detect(bytes);
        if (format == ValueFormat.Decimal)
            return new(StoredText.TryDecimal(bytes)!, bytes.Length, IsEditable: true, format, IsTruncated: false);
        int shown = Math.Min(bytes.Length, format == ValueFormat.Binary ? Math.Min(maxBytes, MaxBinaryBytes) : maxBytes);

        // Do not cut a character in two.
        while (format != ValueFormat.Binary && shown < bytes.Length && (bytes[shown] & 0xC0) == 0x80)
            shown--;
        string text = format == ValueFormat.Binary ? $"0x{Convert.ToHexStringLower(bytes[..shown])}" : Encoding.UTF8.GetString(bytes[..shown]);
        bool isTruncated = shown < bytes.Length;

        // A text field drops carriage returns, which only JSON does not need.
        bool isEditable = !isTruncated && bytes.Length <= MaxEditableBytes
            && format != ValueFormat.Binary && (format == ValueFormat.Json || !bytes.Contains((byte)'\r'));
        return new(isTruncated ? text + "…" : text, bytes.Length, isEditable, format, isTruncated);
    }
}
