using System.Buffers.Binary;

namespace Grid.Formats.Collections;

/// <summary>
/// The items of a sorted set. Each member has a <em>member item</em>, <c>00 member -> score</c>, and a <em>score item</em>,
/// <c>01 score member -> (empty)</c>. The first half of the items is therefore in member order, and the second half in score order.
/// </summary>
/// <remarks>A score is 8 bytes whose byte order is the numeric order. NaN is not a score, and -0 is stored as 0.</remarks>
internal static class SortedSetLayout
{
    public const int ScoreBytes = sizeof(double);

    /// <summary>The bytes before the member in the key of a member item.</summary>
    public const int MemberPrefixBytes = 1;

    /// <summary>The bytes before the member in the key of a score item.</summary>
    public const int ScorePrefixBytes = 1 + ScoreBytes;

    public const byte MemberTag = 0;
    public const byte ScoreTag = 1;

    private const ulong SignBit = 1UL << 63;

    /// <summary>Writes the key of a member item at the start of <paramref name="destination"/>, and returns it.</summary>
    public static ReadOnlySpan<byte> MemberKey(Span<byte> destination, scoped ReadOnlySpan<byte> member)
    {
        destination[0] = MemberTag;
        member.CopyTo(destination[MemberPrefixBytes..]);
        return destination[..(MemberPrefixBytes + member.Length)];
    }

    /// <summary>Writes the key of a score item at the start of <paramref name="destination"/>, and returns it.</summary>
    public static ReadOnlySpan<byte> ScoreKey(Span<byte> destination, double score, scoped ReadOnlySpan<byte> member)
    {
        destination[0] = ScoreTag;
        WriteScore(destination[1..], score);
        member.CopyTo(destination[ScorePrefixBytes..]);
        return destination[..(ScorePrefixBytes + member.Length)];
    }

    /// <summary>Writes the value of a member item at the start of <paramref name="destination"/>, and returns it.</summary>
    public static ReadOnlySpan<byte> WriteScore(Span<byte> destination, double score)
    {
        BinaryPrimitives.WriteUInt64BigEndian(destination, OrderedBits(score));
        return destination[..ScoreBytes];
    }

    /// <summary>Returns a score's 8 bytes as a number, which has the same order as the score.</summary>
    public static ulong OrderedBits(double score)
    {
        ulong bits = score == 0 ? 0 : BitConverter.DoubleToUInt64Bits(score);
        return (bits & SignBit) == 0 ? bits | SignBit : ~bits;
    }

    public static double ReadScore(ReadOnlySpan<byte> source)
    {
        ulong bits = BinaryPrimitives.ReadUInt64BigEndian(source);
        return BitConverter.UInt64BitsToDouble((bits & SignBit) != 0 ? bits & ~SignBit : ~bits);
    }

    public static bool IsMemberItem(Item item) => item.Key[0] == MemberTag;

    /// <summary>Returns the member of either kind of item.</summary>
    public static ReadOnlySpan<byte> MemberOf(Item item) => item.Key[(IsMemberItem(item) ? MemberPrefixBytes : ScorePrefixBytes)..];

    /// <summary>Returns the score of either kind of item.</summary>
    public static double ScoreOf(Item item) => ReadScore(IsMemberItem(item) ? item.Value : item.Key[1..]);
}
