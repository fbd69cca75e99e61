using System.IO.Hashing;

namespace Grid.Commands.HyperLogLogs;

/// <summary>Remembers the counts of recently counted HyperLogLogs in 6 KiB, because PFCOUNT is a read and cannot store them.</summary>
/// <remarks>Not thread-safe. It finds a count by the hash of the stored string, so no write needs to invalidate one.</remarks>
internal sealed class EstimateCache
{
    private const int Slots = 256;

    private readonly UInt128[] _fingerprints = new UInt128[Slots];
    private readonly long[] _counts = new long[Slots];

    public static UInt128 FingerprintOf(ReadOnlySpan<byte> stored) => XxHash128.HashToUInt128(stored);

    public long? Find(UInt128 fingerprint) => _fingerprints[SlotOf(fingerprint)] == fingerprint ? _counts[SlotOf(fingerprint)] : null;

    /// <summary>Stores a count, which can displace another.</summary>
    public void Add(UInt128 fingerprint, long count)
    {
        _fingerprints[SlotOf(fingerprint)] = fingerprint;
        _counts[SlotOf(fingerprint)] = count;
    }

    private static int SlotOf(UInt128 fingerprint) => (int)((ulong)fingerprint % Slots);
}
