using System.Text.Json;
using Grid.Formats.Mutations;

namespace Grid.Silo.Disks;

/// <summary>The last change of a shard that was acknowledged while the silo could not write it to disk.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="Epoch">The epoch at the end of the copy's log.</param>
/// <param name="Offset">The committed offset.</param>
internal sealed record AcknowledgedMark(int Shard, long Epoch, long Offset)
{
    /// <summary>Returns how many changes up to the mark a copy's history has dropped, or null if the copy does not show that yet.</summary>
    /// <remarks>A new epoch begins after all committed changes, unless the shard has recovered without them.</remarks>
    public long? CountLost(IEnumerable<EpochStart> history, long logEnd)
    {
        foreach (EpochStart start in history.Where(start => start.Epoch > Epoch))
            return Math.Max(0, Offset + 1 - start.FirstOffset);
        return logEnd >= Offset ? 0 : null;
    }
}

/// <summary>The contents of the file <c>last-run</c>. Persisted as JSON: never rename a property or change its meaning.</summary>
/// <param name="IsRunning">Whether the process that wrote the file had yet to stop.</param>
/// <param name="Crashes">The times of the recent starts after a crash, in Unix milliseconds.</param>
/// <param name="Unsaved">At most one mark for each shard.</param>
internal sealed record RunRecord(bool IsRunning, long[] Crashes, AcknowledgedMark[] Unsaved)
{
    private const int HeadBytes = 256;
    private const int MarkBytes = 80;

    /// <summary>A file that is torn belongs to a process that did not stop in order.</summary>
    public static RunRecord Decode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            if (JsonSerializer.Deserialize<RunRecord>(bytes) is { Crashes: not null, Unsaved: not null } record
                && !record.Unsaved.Contains(null))
                return record;
        }
        catch (JsonException)
        {
            // The result is the same as for a missing field.
        }

        return new RunRecord(IsRunning: true, [], []);
    }

    /// <summary>Pads the JSON to a length that depends only on the number of shards, so that a full disk can overwrite the file.</summary>
    public byte[] Encode(int shardCount)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(this);
        byte[] padded = new byte[Math.Max(json.Length, HeadBytes + (shardCount * MarkBytes))];
        padded.AsSpan().Fill((byte)' ');
        json.CopyTo(padded, 0);
        return padded;
    }
}
