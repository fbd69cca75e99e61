using System.Buffers;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Formats.Following;

/// <summary>Identifies the runner of a link to the shards.</summary>
/// <param name="Link">The link's name.</param>
/// <param name="Token">The link's random ID. Only silos know it, and the administrator who runs a restore.</param>
/// <param name="Run">The runner's number. A shard that has seen a higher one rejects the runner.</param>
internal readonly record struct FollowFence(string Link, string Token, long Run);

/// <summary>A compare-and-set of one shard's position. An empty position means none.</summary>
internal readonly record struct PositionChange(int Shard, byte[] Expected, byte[] Next);

/// <summary>Changes from a source, and the positions to which they bring the shards. Not thread-safe.</summary>
/// <remarks>
/// The batch is applied atomically, if every shard has the expected position. It must name every shard whose keys its commands use, and the
/// first one evaluates them. The commands see expired entries as present, their replies are dropped, and any error fails the batch.
/// </remarks>
/// <param name="stream">The name under which the positions are stored. A source with several primaries has a stream for each.</param>
internal sealed class FollowBatch(string stream = "")
{
    private readonly List<PositionChange> _positions = [];
    private readonly List<string> _cleared = [];
    private readonly ArrayBufferWriter<byte> _commands = new();
    private (string Name, byte[] Bytes) _keyspace = ("", []);

    public string Stream => stream;

    public IReadOnlyList<PositionChange> Positions => _positions;

    /// <summary>The shard to which the batch is sent.</summary>
    public int Home => _positions[0].Shard;

    /// <summary>The number of commands.</summary>
    public int Count { get; private set; }

    /// <summary>The size of the commands. The engine's limits on a call apply, and about 1 MiB keeps the shard responsive.</summary>
    public int Bytes => _commands.WrittenCount;

    /// <summary>Adds a shard. A load passes the same position twice, usually an empty one.</summary>
    public FollowBatch Advance(int shard, byte[] expected, byte[] next)
    {
        _positions.Add(new PositionChange(shard, expected, next));
        return this;
    }

    /// <summary>Removes the shard's entries of a keyspace. The batch must have one shard and no commands.</summary>
    /// <remarks>After a failure, the keyspace can be empty although the position is unchanged. The same batch must then be repeated.</remarks>
    public FollowBatch Clear(string keyspace)
    {
        _cleared.Add(keyspace);
        return this;
    }

    /// <summary>Adds a command that a <see cref="CommandWriter"/> has encoded.</summary>
    public FollowBatch Add(string keyspace, ReadOnlySpan<byte> command)
    {
        if (keyspace != _keyspace.Name)
            _keyspace = (keyspace, Encoding.UTF8.GetBytes(keyspace));
        WriteArgument(_keyspace.Bytes);
        WriteArgument(command);
        Count++;
        return this;
    }

    /// <summary>
    /// Writes <c>GRID.FOLLOW link token run stream shards [shard expected next]... clears [keyspace]... [keyspace command]...</c>.
    /// </summary>
    public void Write(PooledBuffer buffer, FollowFence fence)
    {
        CommandWriter command = Start(buffer, "GRID.FOLLOW"u8, fence).Add(stream).Add(_positions.Count);
        foreach (PositionChange position in _positions)
            command.Add(position.Shard).Add(position.Expected).Add(position.Next);
        command.Add(_cleared.Count);
        foreach (string keyspace in _cleared)
            command.Add(keyspace);
        buffer.Write(_commands.WrittenSpan);
    }

    /// <summary>Writes <c>GRID.FENCE link token run shard KEEP|RESET</c>, which rejects earlier runs and returns the shard's record.</summary>
    public static void WriteFence(PooledBuffer buffer, FollowFence fence, int shard, bool resetsPositions) =>
        Start(buffer, "GRID.FENCE"u8, fence).Add(shard).Add(resetsPositions ? "RESET"u8 : "KEEP"u8);

    private static CommandWriter Start(PooledBuffer buffer, ReadOnlySpan<byte> name, FollowFence fence) =>
        new CommandWriter(buffer).Add(name).Add(fence.Link).Add(fence.Token).Add(fence.Run);

    private void WriteArgument(ReadOnlySpan<byte> argument)
    {
        _commands.Advance(BufferFields.WriteVarInt(_commands.GetSpan(BufferFields.VarIntBytesMax), argument.Length));
        _commands.Write(argument);
    }
}
