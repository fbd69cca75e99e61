using System.Buffers.Binary;
using System.Buffers.Text;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using Grid.Formats.Binary;

namespace Grid.Client;

/// <summary>
/// A watcher's position in a change feed. The position advances as changes are returned, so inside the loop it is just after the current
/// change. For at-least-once delivery, store <see cref="ToString"/> after processing each change.
/// </summary>
/// <remarks>This class is thread-safe, but only one enumeration can use an instance at a time.</remarks>
public sealed class ChangePosition
{
    private const byte Layout = 1;

    private readonly Lock _lock = new();
    private (ulong Version, long Lineage)[] _shards = [];

    /// <summary>Creates a position that starts at the end of the feed when watching begins.</summary>
    public ChangePosition()
    {
    }

    private ChangePosition((ulong Version, long Lineage)[] shards) => _shards = shards;

    /// <summary>Parses a position from the text returned by <see cref="ToString"/>.</summary>
    /// <exception cref="FormatException"><paramref name="text"/> is not a valid position.</exception>
    public static ChangePosition Parse(string text) =>
        TryParse(text, out ChangePosition? position) ? position : throw new FormatException("The text is not a valid change feed position.");

    /// <summary>Tries to parse a position from the text returned by <see cref="ToString"/>. Returns false if the text is invalid.</summary>
    public static bool TryParse([NotNullWhen(true)] string? text, [NotNullWhen(true)] out ChangePosition? position)
    {
        position = null;
        if (string.IsNullOrEmpty(text) || !Base64Url.IsValid(text))
            return false;
        try
        {
            SpanReader reader = new(Base64Url.DecodeFromChars(text));
            if (reader.ReadByte() != Layout)
                return false;
            int count = reader.ReadVarInt();
            if (count > Contracts.ClusterInfo.ShardCountMax)
                return false;
            (ulong Version, long Lineage)[] shards = new (ulong, long)[count];
            for (int shard = 0; shard < count; shard++)
            {
                if (reader.ReadByte() != 0)
                    shards[shard] = (reader.ReadUInt64(), reader.ReadInt64());
            }

            position = reader.Remaining == 0 ? new ChangePosition(shards) : null;
            return position is not null;
        }
        catch (MalformedException)
        {
            return false;
        }
    }

    /// <summary>
    /// Returns the position as letters, digits, <c>-</c> and <c>_</c>, with about 23 characters for each shard that was read.
    /// </summary>
    public override string ToString()
    {
        lock (_lock)
        {
            byte[] bytes = new byte[1 + BufferFields.VarIntBytesMax + (_shards.Length * 17)];
            bytes[0] = Layout;
            int i = 1 + BufferFields.WriteVarInt(bytes.AsSpan(1), _shards.Length);
            foreach ((ulong version, long lineage) in _shards)
            {
                bytes[i++] = version == 0 ? (byte)0 : (byte)1;
                if (version == 0)
                    continue;
                BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(i), version);
                BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(i + 8), lineage);
                i += 16;
            }

            return Encoding.ASCII.GetString(Base64Url.EncodeToUtf8(bytes.AsSpan(0, i)));
        }
    }

    /// <summary>
    /// Sizes the position for the cluster. A position with a different shard count is invalidated, so that its reader receives a missed
    /// notification.
    /// </summary>
    internal void Open(int shardCount)
    {
        lock (_lock)
        {
            if (_shards.Length == shardCount)
                return;
            (ulong, long)[] shards = new (ulong, long)[shardCount];
            if (_shards.Length > 0)
                Array.Fill(shards, (1ul, 0L));
            _shards = shards;
        }
    }

    internal (ulong Version, long Lineage) Of(int shard)
    {
        lock (_lock)
            return _shards[shard];
    }

    internal void Set(int shard, ulong version, long lineage)
    {
        lock (_lock)
            _shards[shard] = (version, lineage);
    }
}
