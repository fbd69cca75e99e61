using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;
using System.Text;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>Where the next page of a query starts.</summary>
/// <remarks>
/// The text is <c>[check 4] [position]</c> in Base64url. The check is a hash of the query without its filter, because a position has a meaning
/// only in the order that produced it. A query with <c>Take</c> has an inverted check, followed by the number of results so far.
/// </remarks>
/// <param name="Position">The position of the last result so far, or no bytes for the first page.</param>
/// <param name="Returned">The number of results so far, if the query has a limit.</param>
internal readonly record struct PageToken(byte[] Position, int Returned)
{
    /// <returns>Null if the token is invalid or belongs to another query.</returns>
    public static PageToken? Parse(string text, QueryBuilder query)
    {
        byte[] bytes = Base64Url.IsValid(text) ? Base64Url.DecodeFromChars(text) : [], check = CheckOf(query);
        if (bytes.AsSpan().StartsWith(check))
            return new PageToken(bytes[check.Length..], 0);
        OrderedKey.Invert(check);
        return bytes.AsSpan().StartsWith(check) && bytes.Length >= check.Length + sizeof(int)
            && BinaryPrimitives.ReadInt32LittleEndian(bytes.AsSpan(check.Length)) is >= 0 and var returned
            ? new PageToken(bytes[(check.Length + sizeof(int))..], returned)
            : null;
    }

    public string Format(QueryBuilder query)
    {
        byte[] check = CheckOf(query), returned = query.Limit is null ? [] : new byte[sizeof(int)];
        if (BinaryPrimitives.TryWriteInt32LittleEndian(returned, Returned))
            OrderedKey.Invert(check);
        return Base64Url.EncodeToString([.. check, .. returned, .. Position]);
    }

    /// <remarks>The text of a term leaves out defaults and time zones, which can differ between the processes that share a token.</remarks>
    private static byte[] CheckOf(QueryBuilder query) => XxHash32.Hash(Level2Format.TryEncodeWithoutFilter(query.Build())
        ?? Encoding.UTF8.GetBytes($"{query.KeyPrefix} {query.KeySuffix} {string.Join(' ', query.Order)} {string.Join(' ', query.Selected)}"));
}
