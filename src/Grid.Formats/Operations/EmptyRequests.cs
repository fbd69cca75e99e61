using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>The requests that have no operations. Silos of every version accept them.</summary>
internal static class EmptyRequests
{
    /// <summary>Returns a request that has the number and the epoch of a batch, and can take its place.</summary>
    public static PooledBuffer PlaceholderFor(ReadOnlySpan<byte> batch) => Encode(BareHeaderOf(batch));

    /// <summary>Returns a request that asks the shard whether it has received a batch. It is unordered, so it consumes no number.</summary>
    public static PooledBuffer InquiryAbout(ReadOnlySpan<byte> batch)
    {
        RequestHeader header = BareHeaderOf(batch);
        return Encode(header with { Number = 0, AcknowledgedBelow = header.Number });
    }

    /// <summary>Returns the number of the batch that a request asks about, or 0 if the request is not an inquiry.</summary>
    public static long InquiredNumber(in RequestHeader header, int operations) =>
        operations == 0 && header.Number == 0 ? header.AcknowledgedBelow : 0;

    private static RequestHeader BareHeaderOf(ReadOnlySpan<byte> batch)
    {
        RequestHeader full = RequestHeader.Read(batch, out _);
        return new RequestHeader(
            full.Shard, full.Client, full.Number, full.Epoch, full.AcknowledgedBelow, full.TimeoutMs, WriteDurability.Replicated, false);
    }

    private static PooledBuffer Encode(in RequestHeader header)
    {
        PooledBuffer request = PooledBuffer.Rent(RequestHeader.Length);
        header.Write(request);
        return request;
    }
}
