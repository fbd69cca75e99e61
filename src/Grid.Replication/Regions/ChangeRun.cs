using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Replication.Regions;

/// <summary>The answer to a <see cref="LogCursor"/>: the steps of the committed mutations that follow it.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="After">The cursor's version.</param>
/// <param name="Last">The version of the last mutation that was examined, or 0 if the source cannot continue from the cursor.</param>
/// <param name="CompleteAtMs">The source's Unix time if no later mutation was committed then, and otherwise 0.</param>
/// <param name="RemainingBytes">The size of the log after the run.</param>
/// <param name="Steps"><see cref="ChangeStep"/> records.</param>
internal readonly record struct ChangeRun(int Shard, ulong After, ulong Last, long CompleteAtMs, long RemainingBytes, ReadOnlyMemory<byte> Steps)
{
    /// <summary>Whether the follower must replace the shard's contents.</summary>
    public bool IsLost => Last == 0;

    public static ChangeRun Lost(in LogCursor cursor) => new(cursor.Shard, cursor.After, 0, 0, 0, default);

    /// <summary>Reads consecutive runs, whose steps refer to <paramref name="runs"/>.</summary>
    /// <exception cref="MalformedException">A run is incomplete.</exception>
    public static List<ChangeRun> ReadAll(ReadOnlyMemory<byte> runs)
    {
        List<ChangeRun> all = [];
        for (SpanReader reader = new(runs.Span); reader.Remaining > 0;)
        {
            ChangeRun run = new(reader.ReadVarInt(), reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadVarLong(), reader.ReadVarLong(), default);
            int length = reader.ReadBytes().Length;
            all.Add(run with { Steps = runs.Slice(reader.Position - length, length) });
        }

        return all;
    }

    public void Write(PooledBuffer runs)
    {
        runs.WriteVarInt(Shard);
        runs.WriteUInt64(After);
        runs.WriteUInt64(Last);
        runs.WriteVarLong(CompleteAtMs);
        runs.WriteVarLong(RemainingBytes);
        runs.WriteBytes(Steps.Span);
    }
}
