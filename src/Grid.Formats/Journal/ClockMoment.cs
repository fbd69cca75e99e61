using System.Buffers.Binary;

namespace Grid.Formats.Journal;

/// <summary>A reading of a silo's clocks. After a restart, the silo continues from it even if the wall clock was changed.</summary>
/// <param name="UnixMs">The expiry clock, in Unix milliseconds.</param>
/// <param name="WallAheadMs">The wall clock's lead over the expiry clock, in milliseconds.</param>
/// <param name="MonotonicMs">The monotonic time since the machine booted, in milliseconds.</param>
/// <param name="MachineRun">The machine's boot ID, or empty if it has none.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ClockMoment(long UnixMs, long WallAheadMs, long MonotonicMs, Guid MachineRun)
{
    /// <summary>The serialized size, in bytes.</summary>
    public const int Bytes = 40;

    /// <summary>Serializes the reading.</summary>
    public void Write(Span<byte> to)
    {
        BinaryPrimitives.WriteInt64LittleEndian(to, UnixMs);
        BinaryPrimitives.WriteInt64LittleEndian(to[8..], WallAheadMs);
        BinaryPrimitives.WriteInt64LittleEndian(to[16..], MonotonicMs);
        MachineRun.TryWriteBytes(to[24..]);
    }

    /// <summary>Deserializes a reading. Returns null if the input is too short.</summary>
    public static ClockMoment? Read(ReadOnlySpan<byte> from) => from.Length < Bytes
        ? null
        : new ClockMoment(
            BinaryPrimitives.ReadInt64LittleEndian(from),
            BinaryPrimitives.ReadInt64LittleEndian(from[8..]),
            BinaryPrimitives.ReadInt64LittleEndian(from[16..]),
            new Guid(from.Slice(24, 16)));
}
