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
        reported.Copy.CopyId.TryWriteBytes(to.GetSpan(CopyIdBytes));
        to.Advance(CopyIdBytes);
        to.WriteInt64(reported.Epoch);
        to.WriteInt64(reported.Attach);
        to.WriteInt64(reported.Offset);
        to.WriteInt64(reported.Applied);
        to.WriteInt64(reported.Kept);
        to.WriteInt64(reported.SentAtMs);
        to.WriteInt64(reported.Persisted + 1);
        to.WriteByte((byte)reported.Memory);
    }

    private static Acknowledgement ReadAcknowledgement(ref SpanReader from)
    {
        int shard = from.ReadVarInt();
        CopyName copy = new("", new Guid(from.Read(CopyIdBytes)));
        long epoch = from.ReadInt64();
        long attach = from.ReadInt64();
        long offset = from.ReadInt64();
        long applied = from.ReadInt64();
        long kept = from.ReadInt64();
        long sentAtMs = from.ReadInt64();
        return new Acknowledgement(shard, copy, epoch, attach, offset, applied, kept, sentAtMs)
        {
            Persisted = from.ReadInt64() - 1,
            Memory = (MemoryPressure)from.ReadByte(),
        };
    }
}
