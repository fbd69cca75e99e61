using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Silo.Contracts;

namespace Grid.Silo.Pairs;

/// <summary>Encodes lease requests on a direct connection. src/docs/reference/formats.md describes the format.</summary>
internal static class ControlFrames
{
    /// <summary>The largest size of one lease request.</summary>
    public const int MaxLeaseBytes = (2 * MaxVarIntBytes) + CopyIdBytes + (2 * sizeof(long));

    private const int CopyIdBytes = 16;
    private const int MaxVarIntBytes = 5;

    /// <summary>Appends a lease request.</summary>
    public static void WriteLease(PooledBuffer to, in LeaseCall call)
    {
        to.WriteVarInt(call.Shard);
        call.CopyId.TryWriteBytes(to.GetSpan(CopyIdBytes));
        to.Advance(CopyIdBytes);
        to.WriteInt64(call.Epoch);
        to.WriteVarInt(call.LeaseMs);
        to.WriteInt64(call.RecordVersion);
    }

    /// <summary>Decodes a lease request.</summary>
    /// <exception cref="MalformedException">The request is incomplete.</exception>
    public static LeaseCall ReadLease(ref SpanReader from)
    {
        int shard = from.ReadVarInt();
        Guid copyId = new(from.Read(CopyIdBytes));
        long epoch = from.ReadInt64();
        int leaseMs = from.ReadVarInt();
        long recordVersion = from.ReadInt64();
        return new LeaseCall(shard, copyId, epoch, leaseMs, recordVersion);
    }
}
