namespace Grid.Formats.Queries;

/// <summary>The first members of a recent JSON object, up to the last one that a query reads. Not thread-safe.</summary>
/// <remarks>
/// A serializer writes most objects of a type with the same members in the same order. Comparing the bytes between the values with those of
/// an earlier object is several times as fast as parsing and matching each name.
/// </remarks>
internal sealed class ObjectLayout(ObjectLayout.Member[] members)
{
    public const int MaxMembers = 64;
    public const int MaxPrefixBytes = 256;

    /// <summary>The members, with the places of their values in the object that matched last.</summary>
    public ReadOnlySpan<Member> Members => members;

    /// <summary>Finds the values in an object. Returns false if it has another layout.</summary>
    /// <exception cref="System.Text.Json.JsonException">The JSON is malformed.</exception>
    public bool Matches(ReadOnlySpan<byte> json)
    {
        int at = 0;
        foreach (ref Member member in members.AsSpan())
        {
            int start = at + member.Prefix.Length;
            if (start >= json.Length || !json[at..start].SequenceEqual(member.Prefix) || json[start] <= ' ')
                return false;
            at = JsonScanner.SkipValue(json, start);
            (member.Start, member.End) = (start, at);
        }

        return true;
    }

    /// <param name="Prefix">The bytes from the end of the previous value to the start of this one, which include the name.</param>
    /// <param name="Node">The node that the name matches, if any.</param>
    /// <param name="HasOtherCase">Whether the name matches only if its case is ignored.</param>
    internal record struct Member(byte[] Prefix, MemberReader.Node? Node, bool HasOtherCase)
    {
        public int Start { get; set; }

        public int End { get; set; }
    }
}
