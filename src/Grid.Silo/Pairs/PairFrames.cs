using System.Buffers.Binary;
using Grid.Client.Contracts;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Silo.Contracts;
using Grid.Transport.Frames;

namespace Grid.Silo.Pairs;

/// <summary>Encodes the silo-to-silo messages on a direct connection. src/docs/reference/formats.md describes the format.</summary>
internal static class PairFrames
{
    /// <summary>The size of the shard number that precedes a snapshot item.</summary>
    public const int ShardBytes = sizeof(int);

    private const int CopyIdBytes = 16;

    /// <summary>The minimum size of an acknowledgement.</summary>
    private const int AcknowledgementBytes = CopyIdBytes + (7 * sizeof(long)) + 2;

    /// <summary>Returns the text of a silo's handshake.</summary>
    /// <param name="to">The receiving silo.</param>
    /// <param name="from">The sending silo.</param>
    public static string NameSilos(string to, string from) => $"{to} {from}";

    /// <summary>Returns the silos named in a handshake. The sender is empty for a client's handshake.</summary>
    public static (string To, string From) ReadSilos(string text) => text.Split(' ') is [var to, var from] ? (to, from) : (text, "");

    /// <summary>Encodes items for replicas. The place of each item in the bundle is its shard.</summary>
    public static PooledBuffer WriteItems(BatchBundle items)
    {
        int length = BufferFields.VarIntBytesMax;
        for (int i = 0; i < items.Count; i++)
            length += (2 * BufferFields.VarIntBytesMax) + items[i].Blob.Length;
        PooledBuffer bytes = PooledBuffer.Rent(length);
        bytes.WriteVarInt(items.Count);
        for (int i = 0; i < items.Count; i++)
        {
            bytes.WriteVarInt(items[i].Place);
            bytes.WriteBytes(items[i].Blob.Span);
        }

        return bytes;
    }

    /// <summary>Decodes items for replicas into buffers that the caller releases.</summary>
    /// <exception cref="MalformedException">The payload is malformed.</exception>
    public static BatchBundle ReadItems(ReadOnlySpan<byte> payload)
    {
        SpanReader reader = new(payload);
        int count = ReadCount(ref reader, 2);
        if (count > BatchBundle.CountMax)
            throw new MalformedException($"The request has {count} items; the limit is {BatchBundle.CountMax}.");
        BatchBundle items = new(count);
        for (int i = 0; i < count; i++)
            items.Add(reader.ReadVarInt(), Frame.Copy(reader.ReadBytes()));
        return items;
    }

    /// <summary>Encodes the shard number that precedes a snapshot item.</summary>
    public static byte[] WriteShard(int shard)
    {
        byte[] prefix = new byte[ShardBytes];
        BinaryPrimitives.WriteInt32LittleEndian(prefix, shard);
        return prefix;
    }

    /// <summary>Decodes the shard number that precedes a snapshot item.</summary>
    /// <exception cref="MalformedException">The payload is too short.</exception>
    public static int ReadShard(ReadOnlySpan<byte> payload) => (int)new SpanReader(payload).ReadUInt32();

    /// <summary>Encodes a response.</summary>
    public static PooledBuffer WriteAnswer(PairAnswer answer)
    {
        PooledBuffer bytes = PooledBuffer.Rent(16 + (answer.Acknowledgements.Length * (AcknowledgementBytes + 2)));
        bytes.WriteVarInt(answer.Absent.Length);
        foreach (int shard in answer.Absent)
            bytes.WriteVarInt(shard);
        bytes.WriteVarInt(answer.Acknowledgements.Length);
        foreach (AcknowledgeCall reported in answer.Acknowledgements)
            Write(bytes, reported);
        return bytes;
    }

    /// <summary>Decodes a response.</summary>
    /// <exception cref="MalformedException">The response is malformed.</exception>
    public static PairAnswer ReadAnswer(ReadOnlySpan<byte> payload)
    {
        SpanReader reader = new(payload);
        int[] absent = new int[ReadCount(ref reader, 1)];
        for (int i = 0; i < absent.Length; i++)
            absent[i] = reader.ReadVarInt();
        AcknowledgeCall[] acknowledgements = new AcknowledgeCall[ReadCount(ref reader, AcknowledgementBytes)];
        for (int i = 0; i < acknowledgements.Length; i++)
            acknowledgements[i] = ReadAcknowledgement(ref reader);
        return new PairAnswer(acknowledgements, absent);
    }

    /// <summary>Reads a count and checks it against the remaining bytes.</summary>
    private static int ReadCount(ref SpanReader reader, int bytesEach)
    {
        int count = reader.ReadVarInt();
        return count <= reader.Remaining / bytesEach
            ? count
            : throw new MalformedException($"The message specifies {count} elements but has only {reader.Remaining} bytes left.");
    }

    private static void Write(PooledBuffer to, in AcknowledgeCall reported)
    {
        to.WriteVarInt(reported.Shard);
        reported.CopyId.TryWriteBytes(to.GetSpan(CopyIdBytes));
        to.Advance(CopyIdBytes);
        to.WriteInt64(reported.Epoch);
        to.WriteInt64(reported.Attach);
        to.WriteInt64(reported.Offset);
        to.WriteInt64(reported.Applied);
        to.WriteInt64(reported.Kept);
        to.WriteInt64(reported.SentAtMs);
        to.WriteInt64(reported.PersistedBefore);
        to.WriteByte((byte)reported.Memory);
    }

    private static AcknowledgeCall ReadAcknowledgement(ref SpanReader from)
    {
        int shard = from.ReadVarInt();
        Guid copyId = new(from.Read(CopyIdBytes));
        return new AcknowledgeCall(shard, "", copyId, from.ReadInt64(), from.ReadInt64(), from.ReadInt64(), from.ReadInt64(), from.ReadInt64(), from.ReadInt64())
        {
            PersistedBefore = from.ReadInt64(),
            Memory = from.ReadByte(),
        };
    }
}
