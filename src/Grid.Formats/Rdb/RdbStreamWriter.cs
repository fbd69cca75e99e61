using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Formats.Rdb;

/// <summary>Writes one stream as an RDB value. Its groups are stored first but written last, so they are held in memory.</summary>
/// <param name="rdb">The destination.</param>
/// <param name="totalItems">The number of items that will be added.</param>
/// <param name="dialect">The encoding of the nodes.</param>
/// <param name="key">The key and its expiry, which precede the value in a file, or null to write only the value.</param>
internal sealed class RdbStreamWriter(RdbWriter rdb, long totalItems, ListpackDialect dialect, (byte[] Name, long ExpiryUnixMs)? key)
{
    /// <summary>The default limits of a node in Redis. The number of nodes comes first, so the first entry determines their size.</summary>
    private const int MaxNodeEntries = 100, NodeBytes = 4096;

    /// <summary>The size of the largest listpack that servers accept.</summary>
    private const int MaxNodeBytes = 1 << 30;

    private readonly Dictionary<string, Group> _groups = new(StringComparer.Ordinal);
    private readonly ListpackWriter _node = new(dialect);
    private readonly List<byte[]> _nodeFields = [];
    private StreamHeader _header;
    private StreamId _firstId;
    private StreamId _nodeId;
    private long _length = totalItems;
    private long _written;
    private int _entriesPerNode;

    /// <inheritdoc cref="ListpackWriter.DependsOnDialect"/>
    public bool DependsOnDialect => _node.DependsOnDialect;

    /// <exception cref="NotSupportedException">The entries of one node are too large.</exception>
    public void Add(Item item)
    {
        var section = (StreamSection)item.Key[0];
        if (section == StreamSection.Entry)
        {
            AddEntry(StreamLayout.IdOf(item.Key), item.Value);
            return;
        }

        _length--;
        SpanReader names = new(item.Key[1..]);
        if (section == StreamSection.Header)
            _header = StreamHeader.Read(item.Value);
        else if (section == StreamSection.Group)
            _groups[Name(item.Key[1..])] = new Group(GroupState.Read(item.Value));
        else if (section == StreamSection.Consumer)
            _groups[Name(StreamLayout.ReadName(ref names))].Consumers[Name(names.Read(names.Remaining))] = new(ConsumerState.Read(item.Value));
        else if (section == StreamSection.Pending)
            _groups[Name(StreamLayout.ReadName(ref names))].AddPending(StreamLayout.IdOf(item.Key), Delivery.Read(item.Value));
    }

    public void End()
    {
        if (_length == 0)
            BeginValue(nodes: 0);
        rdb.WriteLength((ulong)_length);
        WriteAsLengths(_header.LastId);
        WriteAsLengths(_firstId);
        WriteAsLengths(_header.MaxDeletedId);
        rdb.WriteLength((ulong)_header.EntriesAdded);
        rdb.WriteLength((ulong)_groups.Count);
        foreach ((string name, Group group) in _groups)
            WriteGroup(name, group);
    }

    private static string Name(ReadOnlySpan<byte> bytes) => Encoding.Latin1.GetString(bytes);

    /// <summary>Starts writing, once all groups are known.</summary>
    private void BeginValue(long nodes)
    {
        if (key is (byte[] name, long expiryUnixMs))
        {
            StreamActiveTimes.Write(rdb, [.. _groups.Values.SelectMany(static group => group.Consumers.Values, static (_, one) => one.State)]);
            rdb.WriteKey(RdbFormat.StreamType, name, expiryUnixMs);
        }

        rdb.WriteLength((ulong)nodes);
    }

    private void AddEntry(StreamId id, ReadOnlySpan<byte> fields)
    {
        if (_written == 0)
        {
            (_firstId, _entriesPerNode) = (id, Math.Clamp(NodeBytes / fields.Length, 1, MaxNodeEntries));
            BeginValue((_length + _entriesPerNode - 1) / _entriesPerNode);
        }

        if (_written % _entriesPerNode == 0)
            BeginNode(id, fields);
        if (_node.Length > MaxNodeBytes - (2 * Item.MaxValueBytes))
            throw new NotSupportedException($"{_entriesPerNode} consecutive entries of a stream exceed the 1 GiB of an RDB node.");
        AppendToNode(id, fields);
        if (++_written % _entriesPerNode != 0 && _written < _length)
            return;
        rdb.WriteLength(StreamId.Size);
        WriteAsBytes(_nodeId);
        rdb.WriteString(_node.End());
    }

    private void BeginNode(StreamId id, ReadOnlySpan<byte> fields)
    {
        _nodeId = id;
        _nodeFields.Clear();
        for (SpanReader pairs = new(fields); pairs.Remaining > 0;)
            _nodeFields.Add(Item.Read(ref pairs).Key.ToArray());
        _node.Begin();
        _node.Add(Math.Min(_entriesPerNode, _length - _written));
        _node.Add(0);
        _node.Add(_nodeFields.Count);
        foreach (byte[] name in _nodeFields)
            _node.Add(name);
        _node.Add(0);
    }

    private void AppendToNode(StreamId id, ReadOnlySpan<byte> fields)
    {
        (int count, bool sharesNames) = (0, true);
        for (SpanReader pairs = new(fields); pairs.Remaining > 0; count++)
            sharesNames &= Item.Read(ref pairs).Key.SequenceEqual(count < _nodeFields.Count ? _nodeFields[count] : []);
        sharesNames &= count == _nodeFields.Count;
        _node.Add(sharesNames ? RdbFormat.StreamSameFields : 0);
        _node.Add((long)(id.Milliseconds - _nodeId.Milliseconds));
        _node.Add((long)(id.Sequence - _nodeId.Sequence));
        if (!sharesNames)
            _node.Add(count);
        for (SpanReader pairs = new(fields); pairs.Remaining > 0;)
        {
            Item pair = Item.Read(ref pairs);
            if (!sharesNames)
                _node.Add(pair.Key);
            _node.Add(pair.Value);
        }

        _node.Add(3L + (sharesNames ? count : 1 + (2L * count)));
    }

    private void WriteGroup(string name, Group group)
    {
        rdb.WriteString(Encoding.Latin1.GetBytes(name));
        WriteAsLengths(group.State.LastId);
        rdb.WriteLength((ulong)group.State.EntriesRead);
        rdb.WriteLength((ulong)group.Pending.Count);
        foreach ((StreamId id, long timeMs, long count) in group.Pending)
        {
            WriteAsBytes(id);
            rdb.WriteInt64(timeMs);
            rdb.WriteLength((ulong)count);
        }

        rdb.WriteLength((ulong)group.Consumers.Count);
        foreach ((string consumerName, Consumer consumer) in group.Consumers)
        {
            rdb.WriteString(Encoding.Latin1.GetBytes(consumerName));
            rdb.WriteInt64(consumer.State.SeenMs);
            rdb.WriteLength((ulong)consumer.Owned.Count);
            foreach (StreamId id in consumer.Owned)
                WriteAsBytes(id);
        }
    }

    private void WriteAsLengths(StreamId id)
    {
        rdb.WriteLength(id.Milliseconds);
        rdb.WriteLength(id.Sequence);
    }

    private void WriteAsBytes(StreamId id)
    {
        Span<byte> bytes = stackalloc byte[StreamId.Size];
        id.Write(bytes);
        rdb.WriteRaw(bytes);
    }

    private sealed record Consumer(ConsumerState State)
    {
        public List<StreamId> Owned { get; } = [];
    }

    private sealed record Group(GroupState State)
    {
        public Dictionary<string, Consumer> Consumers { get; } = new(StringComparer.Ordinal);

        public List<(StreamId Id, long TimeMs, long Count)> Pending { get; } = [];

        public void AddPending(StreamId id, Delivery delivery)
        {
            Pending.Add((id, delivery.TimeMs, delivery.Count));
            Consumers[Name(delivery.Consumer)].Owned.Add(id);
        }
    }
}
