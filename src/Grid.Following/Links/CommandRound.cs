using System.Buffers;
using System.Runtime.InteropServices;
using Grid.Formats.Following;

namespace Grid.Following.Links;

/// <summary>
/// Consecutive groups of a stream's commands. A group, such as a transaction, is applied atomically. Reusable and not thread-safe.
/// </summary>
internal sealed class CommandRound
{
    /// <summary>The size after which a source should end the round at the next group.</summary>
    public const int TargetBytes = 1 << 20;

    private readonly List<(string Keyspace, int Start, int Length)> _commands = [];
    private readonly List<int> _shards = [];
    private readonly List<(StreamPosition End, int Commands, int Shards)> _groups = [];
    private ArrayBufferWriter<byte> _bytes = new();

    /// <summary>The number of complete groups.</summary>
    public int Groups => _groups.Count;

    public int Bytes => _bytes.WrittenCount;

    /// <summary>Adds an encoded command to the open group.</summary>
    public void Add(string keyspace, ReadOnlySpan<byte> command)
    {
        _commands.Add((keyspace, _bytes.WrittenCount, command.Length));
        _bytes.Write(command);
    }

    /// <summary>States that the open group reads or writes a key of a shard. Call it for every key.</summary>
    public void Touch(int shard)
    {
        if (!ShardsFrom(_groups.Count, _shards.Count).Contains(shard))
            _shards.Add(shard);
    }

    /// <summary>Ends the open group at the position after it. A group without commands only advances the position.</summary>
    public void EndGroup(StreamPosition end)
    {
        if (_commands.Count > (_groups.Count == 0 ? 0 : _groups[^1].Commands) && ShardsFrom(_groups.Count, _shards.Count).IsEmpty)
            throw new InvalidOperationException("A group with commands must touch a shard.");
        _groups.Add((end, _commands.Count, _shards.Count));
    }

    public void Clear()
    {
        _commands.Clear();
        _shards.Clear();
        _groups.Clear();
        if (_bytes.Capacity > 4 * TargetBytes)
            _bytes = new ArrayBufferWriter<byte>();
        _bytes.ResetWrittenCount();
    }

    public StreamPosition EndOf(int group) => _groups[group].End;

    public ReadOnlySpan<int> ShardsOf(int group) => ShardsFrom(group, _groups[group].Shards);

    /// <summary>Returns the index of a group's first command, which is the end of the preceding group's commands.</summary>
    public int FirstCommandOf(int group) => group == 0 ? 0 : _groups[group - 1].Commands;

    public string KeyspaceAt(int index) => _commands[index].Keyspace;

    public ReadOnlySpan<byte> CommandAt(int index) => _bytes.WrittenSpan.Slice(_commands[index].Start, _commands[index].Length);

    /// <summary>Adds a group's commands to a batch.</summary>
    public void CopyTo(int group, FollowBatch batch)
    {
        for (int index = FirstCommandOf(group); index < FirstCommandOf(group + 1); index++)
            batch.Add(KeyspaceAt(index), CommandAt(index));
    }

    private ReadOnlySpan<int> ShardsFrom(int group, int end) =>
        CollectionsMarshal.AsSpan(_shards)[(group == 0 ? 0 : _groups[group - 1].Shards)..end];
}
