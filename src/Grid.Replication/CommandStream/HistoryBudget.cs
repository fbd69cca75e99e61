using Grid.Formats.Vcs;

namespace Grid.Replication.CommandStream;

/// <summary>Limits the memory of the compression histories that links keep for small items. Thread-safe.</summary>
/// <remarks>A link is charged for both of its ends, because a silo receives on about as many links as it sends on.</remarks>
internal sealed class HistoryBudget(long maxBytes)
{
    private const int Lz4Bytes = 320 << 10;
    private const int ZstdBytes = 1 << 20;

    private long _freeBytes = maxBytes;

    /// <summary>Returns the memory that one link's encoder and decoder use for small items.</summary>
    public static int CostOf(VcsCodec codec) => codec == VcsCodec.Zstd ? ZstdBytes : Lz4Bytes;

    /// <summary>Reserves the memory of one link, if it is available.</summary>
    public bool TryReserve(VcsCodec codec)
    {
        int bytes = CostOf(codec);
        while (Volatile.Read(ref _freeBytes) is var free && free >= bytes)
        {
            if (Interlocked.CompareExchange(ref _freeBytes, free - bytes, free) == free)
                return true;
        }

        return false;
    }

    /// <summary>Ends one reservation.</summary>
    public void Release(VcsCodec codec) => Interlocked.Add(ref _freeBytes, CostOf(codec));
}
