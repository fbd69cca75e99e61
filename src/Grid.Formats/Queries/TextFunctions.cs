using System.Text;

namespace Grid.Formats.Queries;

/// <summary>Computes with UTF-8 text as .NET's ordinal and invariant methods do with strings.</summary>
internal static class TextFunctions
{
    /// <exception cref="EvaluationException">The result is not valid text, or is too large.</exception>
    public static QueryValue Apply(TermKind kind, in QueryValue text, in QueryValue b, in QueryValue c, Scratch scratch)
    {
        ReadOnlySpan<byte> bytes = text.Bytes;
        switch (kind)
        {
            case TermKind.Length:
                return QueryValue.Of(Encoding.UTF8.GetCharCount(bytes));
            case TermKind.Contains:
                return QueryValue.Of(bytes.IndexOf(b.Bytes) >= 0);
            case TermKind.StartsWith:
                return QueryValue.Of(bytes.StartsWith(b.Bytes));
            case TermKind.EndsWith:
                return QueryValue.Of(bytes.EndsWith(b.Bytes));
            case TermKind.IndexOf:
                return QueryValue.Of(bytes.IndexOf(b.Bytes) is >= 0 and var at ? Encoding.UTF8.GetCharCount(bytes[..at]) : -1);
            case TermKind.Concat:
                Span<byte> joined = scratch.Reserve((long)bytes.Length + b.Bytes.Length);
                bytes.CopyTo(joined);
                b.Bytes.CopyTo(joined[bytes.Length..]);
                return scratch.Commit(ValueKind.Text, bytes.Length + b.Bytes.Length);
        }

        ReadOnlySpan<char> chars = scratch.CharsOf(text, out Span<char> room);
        return kind switch
        {
            TermKind.Upper => scratch.Add(room[..chars.ToUpperInvariant(room)]),
            TermKind.Lower => scratch.Add(room[..chars.ToLowerInvariant(room)]),
            TermKind.TrimStart => scratch.Add(chars.TrimStart()),
            TermKind.TrimEnd => scratch.Add(chars.TrimEnd()),
            TermKind.CharAt => (ulong)b.Int64 < (ulong)chars.Length ? QueryValue.Of((long)chars[(int)b.Int64]) : default,
            _ when (ulong)b.Int64 > (ulong)chars.Length || (ulong)c.Int64 > (ulong)(chars.Length - b.Int64) => default,
            _ => chars.Slice((int)b.Int64, (int)c.Int64) is var part
                && (part.IsEmpty || !(char.IsLowSurrogate(part[0]) || char.IsHighSurrogate(part[^1])))
                ? scratch.Add(part)
                : throw new EvaluationException("a substring splits a surrogate pair"),
        };
    }
}
