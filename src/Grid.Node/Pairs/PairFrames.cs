using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Links;
using Grid.Replication.Records;
using Grid.Storage;

namespace Grid.Node.Pairs;

/// <summary>Encodes the silo-to-silo messages on a direct connection. src/docs/reference/formats.md describes the format.</summary>
internal static class PairFrames
{
    private const int CopyIdBytes = 16;

    /// <summary>The size of an acknowledgement after its shard: the copy ID, seven numbers and the memory pressure.</summary>
    private const int FieldBytes = CopyIdBytes + (7 * sizeof(long)) + 1;

    /// <summary>Flags in the byte of the memory pressure. Only a primary that offers read leases receives them.</summary>
    private const int WantsReadLeaseBit = 0x80;
    private const int HasReadsBit = 0x40;

    /// <summary>Returns the text of a silo's handshake.</summary>
    /// <param name="to">The receiving silo.</param>
    /// <param name="from">The sending silo.</param>
    public static string NameSilos(string to, string from) => $"{to} {from}";

    /// <summary>Returns the silos named in a handshake. The sender is empty for a client's handshake.</summary>
    public static (string To, string From) ReadSilos(string text) => text.Split(' ') is [var to, var from] ? (to, from) : (text, "");

    /// <summary>Appends a response to a buffer.</summary>
    public static void WriteAnswer(PairResults results, PooledBuffer to)
    {
        to.WriteVarInt(results.Absent.Length);
        foreach (int shard in results.Absent)
            to.WriteVarInt(shard);
        to.WriteVarInt(results.Acknowledgements.Length);
        foreach (ref readonly Acknowledgement reported in results.Acknowledgements)
            Write(to, reported);
    }

    /// <summary>Decodes a response, and replaces the contents of <paramref name="results"/> with it.</summary>
    /// <exception cref="MalformedException">The response is malformed.</exception>
    public static void ReadAnswer(ReadOnlySpan<byte> payload, PairResults results)
    {
        results.Clear();
        SpanReader reader = new(payload);
        for (int left = reader.ReadVarInt(); left > 0; left--)
            results.AddAbsent(reader.ReadVarInt());
        for (int left = reader.ReadVarInt(); left > 0; left--)
            results.Add(ReadAcknowledgement(ref reader));
    }

    private static void Write(PooledBuffer to, in Acknowledgement reported)
    {
        to.WriteVarInt(reported.Shard);
        Span<byte> fields = to.GetSpan(FieldBytes)[..FieldBytes];
        reported.Copy.CopyId.TryWriteBytes(fields);
        BinaryPrimitives.WriteInt64LittleEndian(fields[16..], reported.Epoch);
        BinaryPrimitives.WriteInt64LittleEndian(fields[24..], reported.Attach);
        BinaryPrimitives.WriteInt64LittleEndian(fields[32..], reported.Offset);
        BinaryPrimitives.WriteInt64LittleEndian(fields[40..], reported.Applied);
        BinaryPrimitives.WriteInt64LittleEndian(fields[48..], reported.Kept);
        BinaryPrimitives.WriteInt64LittleEndian(fields[56..], reported.SentAtMs);
        BinaryPrimitives.WriteInt64LittleEndian(fields[64..], reported.Persisted + 1);
        int flags = (reported.WantsReadLease ? WantsReadLeaseBit : 0) | (reported.Reads is null ? 0 : HasReadsBit);
        fields[72] = (byte)((int)reported.Memory | flags);
        to.Advance(FieldBytes);
        if (reported.Reads is { } reads)
            to.WriteBytes(reads);
    }

    private static Acknowledgement ReadAcknowledgement(ref SpanReader from)
    {
        int shard = from.ReadVarInt();
        ReadOnlySpan<byte> fields = from.Read(FieldBytes);
        return new Acknowledgement
        {
            Shard = shard,
            Copy = new CopyName { Silo = "", CopyId = new Guid(fields[..CopyIdBytes]) },
            Epoch = BinaryPrimitives.ReadInt64LittleEndian(fields[16..]),
            Attach = BinaryPrimitives.ReadInt64LittleEndian(fields[24..]),
            Offset = BinaryPrimitives.ReadInt64LittleEndian(fields[32..]),
            Applied = BinaryPrimitives.ReadInt64LittleEndian(fields[40..]),
            Kept = BinaryPrimitives.ReadInt64LittleEndian(fields[48..]),
            SentAtMs = BinaryPrimitives.ReadInt64LittleEndian(fields[56..]),
            Persisted = BinaryPrimitives.ReadInt64LittleEndian(fields[64..]) - 1,
            Memory = (MemoryPressure)(fields[72] & ~(WantsReadLeaseBit | HasReadsBit)),
            WantsReadLease = (fields[72] & WantsReadLeaseBit) != 0,
            Reads = (fields[72] & HasReadsBit) == 0 ? null : from.ReadBytes().ToArray(),
        };
    }
}
