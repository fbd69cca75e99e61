using System.Buffers.Binary;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;

namespace Grid.Formats.Following;

/// <summary>
/// What one shard has applied of one link. It is a string entry of the <see cref="StagingKeyspace"/>.
/// </summary>
/// <param name="token">The link's ID.</param>
/// <param name="run">The number of the only runner that can change the shard.</param>
internal sealed class FollowRecord(string token, long run)
{
    private const byte FormatVersion = 1;

    /// <summary>Makes a key longer than those of staged entries and transactions.</summary>
    private static ReadOnlySpan<byte> KeyPrefix => "follow-position:"u8;

    public string Token => token;

    public long Run { get; set; } = run;

    /// <summary>The positions by stream. None is empty.</summary>
    public SortedDictionary<string, byte[]> Positions { get; } = new(StringComparer.Ordinal);

    /// <summary>Returns the record's key. It names the shard, so that a transaction can change the records of several.</summary>
    public static byte[] KeyOf(int shard, ReadOnlySpan<byte> link)
    {
        byte[] key = [.. KeyPrefix, 0, 0, 0, 0, .. link];
        BinaryPrimitives.WriteInt32LittleEndian(key.AsSpan(KeyPrefix.Length), shard);
        return key;
    }

    /// <summary>Returns the shard that a key of the staging keyspace names, or -1 if it is not a record's key.</summary>
    public static int ShardOf(ReadOnlySpan<byte> key) => key.Length > KeyPrefix.Length + sizeof(int) && key.StartsWith(KeyPrefix)
        ? BinaryPrimitives.ReadInt32LittleEndian(key[KeyPrefix.Length..])
        : -1;

    /// <summary>Returns the link's name in a record's key, or an empty span for any other key.</summary>
    public static ReadOnlySpan<byte> LinkOf(ReadOnlySpan<byte> key) => ShardOf(key) < 0 ? [] : key[(KeyPrefix.Length + sizeof(int))..];

    /// <exception cref="MalformedException">The record is corrupt or has an unknown version.</exception>
    public static FollowRecord Read(ReadOnlySpan<byte> bytes)
    {
        SpanReader reader = new(bytes);
        if (reader.ReadByte() is not FormatVersion and var version)
            throw new MalformedException($"A link's position has the unknown format version {version}.");
        FollowRecord record = new(Encoding.UTF8.GetString(reader.ReadBytes()), reader.ReadVarLong());
        while (reader.Remaining > 0)
            record.Positions[Encoding.UTF8.GetString(reader.ReadBytes())] = reader.ReadBytes().ToArray();
        return record;
    }

    /// <summary>Returns a stream's position, which is empty if there is none.</summary>
    public byte[] PositionOf(string stream) => Positions.GetValueOrDefault(stream) ?? [];

    /// <summary>Sets a stream's position, or removes it if it is empty.</summary>
    public void SetPosition(string stream, byte[] position)
    {
        if (position.Length == 0)
            Positions.Remove(stream);
        else
            Positions[stream] = position;
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteByte(FormatVersion);
        buffer.WriteText(token);
        buffer.WriteVarLong(Run);
        foreach ((string stream, byte[] position) in Positions)
        {
            buffer.WriteText(stream);
            buffer.WriteBytes(position);
        }
    }
}
