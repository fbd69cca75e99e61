using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Pairs;
using Grid.Transport.Frames;

namespace Grid.Node.Pairs;

/// <summary>Encodes the items of a call for a direct connection. src/docs/reference/formats.md describes the format.</summary>
internal readonly struct PairItems(List<(PairLink Link, PooledBuffer Item)> items) : IFramePayload
{
    public int MaxBytes { get; } = Measure(items);

    public void WriteTo(PooledBuffer output)
    {
        output.WriteVarInt(items.Count);
        foreach ((PairLink link, PooledBuffer item) in items)
        {
            output.WriteVarInt(link.Shard);
            output.WriteBytes(item.Span);
        }
    }

    private static int Measure(List<(PairLink Link, PooledBuffer Item)> items)
    {
        int bytes = BufferFields.VarIntBytesMax;
        foreach ((_, PooledBuffer item) in items)
            bytes += (2 * BufferFields.VarIntBytesMax) + item.Length;
        return bytes;
    }
}

/// <summary>Reads the items that <see cref="PairItems"/> has encoded, without copying them.</summary>
internal ref struct PairItemReader
{
    /// <summary>The same limit as for the items of a grain call.</summary>
    private const int MaxItems = 4096;

    private SpanReader _reader;
    private int _left;

    /// <exception cref="MalformedException">The payload is malformed.</exception>
    public PairItemReader(ReadOnlySpan<byte> payload)
    {
        _reader = new SpanReader(payload);
        _left = _reader.ReadVarInt();
        if (_left > MaxItems)
            throw new MalformedException($"The request has {_left} items; the limit is {MaxItems}.");
    }

    /// <exception cref="MalformedException">The payload is malformed.</exception>
    public bool TryRead(out int shard, out ReadOnlySpan<byte> item)
    {
        if (_left == 0)
        {
            shard = 0;
            item = default;
            return false;
        }

        _left--;
        shard = _reader.ReadVarInt();
        item = _reader.ReadBytes();
        return true;
    }
}
