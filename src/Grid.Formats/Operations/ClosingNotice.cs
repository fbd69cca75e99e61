using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>The request with which a client reports that it has closed: an empty, unordered batch that settles every operation.</summary>
internal static class ClosingNotice
{
    private const int TimeoutMs = 1000;

    /// <summary>Creates a notice for the silo of a shard's primary. The caller owns the buffer.</summary>
    public static PooledBuffer Create(int shard, ulong client)
    {
        PooledBuffer request = PooledBuffer.Rent(RequestHeader.Length);
        RequestHeader header = new(shard, client, Number: 0, Epoch: 0, 0, TimeoutMs, WriteDurability.Primary, Committed: true)
        {
            SettledBelow = Operation.NumberMax,
        };
        header.Write(request);
        return request;
    }

    public static bool Is(in RequestHeader header, int operations) => operations == 0 && header.SettledBelow == Operation.NumberMax;
}
