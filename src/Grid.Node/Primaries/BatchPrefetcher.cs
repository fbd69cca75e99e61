using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Storage;
using Grid.Transport.Frames;

namespace Grid.Node.Primaries;

/// <summary>Runs ahead of the batches of one read and prefetches their entries and sessions, so that the cache misses overlap.</summary>
/// <remarks>
/// The batches are divided into windows. While one window executes, the records of the next and the index slots of the one after it are
/// being loaded. One instance for each connection. It takes no locks and changes nothing.
/// </remarks>
internal sealed class BatchPrefetcher(LocalShards shards)
{
    /// <summary>The largest batch that is covered. The primary prefetches within larger ones.</summary>
    public const int MaxOperations = 48;

    /// <summary>The number of operations at which a window ends. More would evict each other from the cache before they are used.</summary>
    private const int WindowOperations = 16;

    // The hashes of the window whose slots are being loaded, and their keyspaces.
    private ulong[] _hashes = [];
    private int _hashCount;
    private Run[] _runs = [];
    private int _runCount;

    /// <summary>The batches of that window, each with its primary and its client.</summary>
    private readonly List<(ShardPrimary Primary, ulong Client)> _clients = [];

    private string _keyspace = "";
    private ReadOnlySequence<byte> _ahead;

    // The number of batches in the window that is executing, and in the two after it.
    private int _executing;
    private int _withRecords;
    private int _withSlots;

    /// <summary>Returns whether a read may have several operations in batches. A single one has no cache misses to overlap with.</summary>
    public static bool IsUsefulFor(in ReadOnlySequence<byte> input)
    {
        ReadOnlySpan<byte> bytes = input.FirstSpan;
        bool isOneFrame = input.IsSingleSegment && bytes.Length >= Frame.HeaderBytes
            && BinaryPrimitives.ReadInt32LittleEndian(bytes) == bytes.Length - Frame.HeaderBytes;
        return !isOneFrame || ((FrameKind)bytes[sizeof(int)] == FrameKind.Batch && RequestHeader.ReadCount(bytes[Frame.HeaderBytes..]) > 1);
    }

    /// <summary>Starts on the bytes of a read. Invalid input is left for the execution to report.</summary>
    public void Begin(ReadOnlySequence<byte> input)
    {
        _ahead = input;
        _executing = _withRecords = _withSlots = 0;
    }

    /// <summary>Call this before each batch executes.</summary>
    public void BeforeBatch()
    {
        while (_executing == 0 && (_withRecords + _withSlots > 0 || !_ahead.IsEmpty))
        {
            foreach (Run run in _runs.AsSpan(0, _runCount))
                run.Keyspace.PrefetchRecordsShared(_hashes.AsSpan(run.Start, run.Count));
            foreach ((ShardPrimary primary, ulong client) in _clients)
                primary.PrefetchClient(client);
            ClearWindow();
            (_executing, _withRecords, _withSlots) = (_withRecords, _withSlots, PrefetchSlots());
        }

        _executing--;
    }

    /// <summary>Drops all references to the read and to the copies.</summary>
    public void End()
    {
        _ahead = default;
        ClearWindow();
    }

    private void ClearWindow()
    {
        _runs.AsSpan(0, _runCount).Clear();
        _clients.Clear();
        _hashCount = _runCount = 0;
    }

    /// <summary>Prefetches the slots of the next window and returns its number of batches.</summary>
    private int PrefetchSlots()
    {
        int batches = 0;
        FrameReader reader = new(_ahead, Frame.MaxRequestBytes);
        try
        {
            while (_hashCount < WindowOperations && reader.TryRead(out Frame frame))
            {
                if (frame.Kind != FrameKind.Batch)
                    continue;
                batches++;
                PrefetchSlots(frame.Payload);
            }

            _ahead = _hashCount < WindowOperations ? default : _ahead.Slice(reader.Consumed);
        }
        catch (Exception invalid) when (invalid is MalformedException or InvalidDataException)
        {
            _ahead = default;
        }

        reader.Dispose();
        return batches;
    }

    private void PrefetchSlots(ReadOnlySpan<byte> batch)
    {
        int count = RequestHeader.ReadCount(batch);
        if (count is < 1 or > MaxOperations || !RequestHeader.TryReadShard(batch, out int shard) || shards.Find(shard) is not { } host)
            return;
        ShardCopy copy = host.Copy;
        ulong client = RequestHeader.ReadClient(batch);
        host.Primary.PrefetchClientSlots(client);
        _clients.Add((host.Primary, client));
        if (_hashes.Length == 0)
            (_hashes, _runs) = (new ulong[WindowOperations + MaxOperations], new Run[WindowOperations + MaxOperations]);
        OperationReader reader = new(batch, count);
        bool writes = false;
        while (reader.Left > 0)
        {
            int start = _hashCount;
            bool isSet = reader.IsAtSet(out ReadOnlySpan<byte> name, out ReadOnlySpan<byte> operations);
            if (!isSet || !HashPlainSets(ref reader, operations))
                HashOperations(ref reader, name);
            writes |= isSet;
            _keyspace = Ascii.Equals(name, _keyspace) ? _keyspace : Encoding.UTF8.GetString(name);
            if (copy.Store.Find(_keyspace) is not { } keyspace)
                continue;
            _runs[_runCount++] = new Run(keyspace, start, _hashCount - start);
            keyspace.PrefetchSlotsShared(_hashes.AsSpan(start.._hashCount));
        }

        if (writes)
            copy.Log.PrefetchEnd(batch.Length - RequestHeader.Length);
    }

    /// <summary>Reads the plain sets at the start of <paramref name="operations"/>. Returns false if there are none.</summary>
    private bool HashPlainSets(ref OperationReader reader, ReadOnlySpan<byte> operations)
    {
        Span<ulong> hashes = _hashes.AsSpan(_hashCount, reader.Left);
        (int count, int position) = (0, 0);
        while (count < hashes.Length && PlainSet.TryRead(operations, position, out PlainSet set))
        {
            hashes[count++] = KeyHash.Compute(operations.Slice(set.KeyStart, set.KeyLength));
            position = set.End;
        }

        reader.Skip(count, position);
        _hashCount += count;
        return count > 0;
    }

    /// <summary>Reads one operation, and those after it up to the next set or keyspace.</summary>
    private void HashOperations(ref OperationReader reader, ReadOnlySpan<byte> keyspace)
    {
        while (reader.TryRead(out Operation operation))
        {
            _hashes[_hashCount++] = KeyHash.Compute(operation.Key);
            if (reader.IsAtSet(out ReadOnlySpan<byte> next, out _) || next != keyspace)
                return;
        }
    }

    /// <summary>Consecutive hashes of one keyspace.</summary>
    private readonly record struct Run(Keyspace Keyspace, int Start, int Count);
}
