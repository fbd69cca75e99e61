using Grid.Formats.Buffers;
using Grid.Node.Pairs;
using Grid.Replication.Pairs;
using Grid.Silo.Contracts;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Converts between arrays and the payloads of replication frames.</summary>
internal static class PairCodec
{
    public static byte[] WriteItems((int Shard, byte[] Item)[] items)
    {
        PairItems payload = new([.. items.Select(static one => ((PairLink)new Link(one.Shard), Frame.Copy(one.Item)))]);
        PooledBuffer bytes = PooledBuffer.Rent(1);
        payload.WriteTo(bytes);
        Assert.InRange(bytes.Length, 1, payload.MaxBytes);
        return bytes.Span.ToArray();
    }

    public static List<(int Shard, string Item)> ReadItems(ReadOnlySpan<byte> payload)
    {
        List<(int Shard, string Item)> items = [];
        PairItemReader reader = new(payload);
        while (reader.TryRead(out int shard, out ReadOnlySpan<byte> item))
            items.Add((shard, Convert.ToHexString(item)));
        return items;
    }

    public static byte[] WriteAnswer(AcknowledgeCall[] acknowledgements, int[] absent)
    {
        PairResults results = new();
        foreach (AcknowledgeCall acknowledgement in acknowledgements)
            results.Add(acknowledgement.ToAcknowledgement());
        foreach (int shard in absent)
            results.AddAbsent(shard);
        PooledBuffer bytes = PooledBuffer.Rent(1);
        PairFrames.WriteAnswer(results, bytes);
        return bytes.Span.ToArray();
    }

    private sealed class Link(int shard) : PairLink(shard)
    {
        public override void OnCapacity()
        {
        }
    }
}
