namespace Grid.Replication.Sessions;

/// <summary>
/// Encodes in <see cref="AppliedOperation.Result"/> which keys a command read or wrote besides its routing key, as a Bloom filter of 62
/// bits. The command's reply is then in the session's <see cref="ReplyLog"/>.
/// </summary>
/// <remarks>A false positive, or a counter below -2^62 that looks like a filter, only marks one more retry as overtaken.</remarks>
internal static class OtherKeys
{
    /// <summary>The filter of a command that may depend on any key.</summary>
    public const long All = Mark | ((1L << Bits) - 1);

    private const int Bits = 62;
    private const long Mark = long.MinValue;

    /// <summary>Returns the filter of one key. The bitwise OR of two filters is their union.</summary>
    public static long Of(uint keyHash) => Mark | Bit(keyHash) | Bit(keyHash >> 11) | Bit(keyHash >> 22);

    public static bool IsFilter(long result) => result >> Bits == Mark >> Bits;

    public static bool MayContain(long result, uint keyHash) => IsFilter(result) && (result | Of(keyHash)) == result;

    private static long Bit(uint hash) => 1L << (int)((hash & 0x7FF) % Bits);
}
