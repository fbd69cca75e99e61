using System.Buffers;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Silo.Copies;
using Grid.Storage;
using Grid.Transport.Frames;

namespace Grid.Silo.Requests;

/// <summary>Runs ahead of the batches of one read and prefetches their entries across shards, so that the cache misses overlap.</summary>
/// <remarks>
/// The batches are divided into windows. While one window executes, the records of the next and the index slots of the one after it are
/// being loaded. One instance for each connection. It takes no locks and changes nothing.
/// </remarks>
internal sealed class BatchPrefetcher(CopyHost copies)
{
    /// <summary>The largest batch that is covered. The primary prefetches within larger ones.</summary>
    public const int MaxOperations = 48;

    /// <summary>The number of operations at which a window ends. More would evict each other from the cache before they are used.</summary>
    private const int WindowOperations = 16;

    private Hint[]? _hints;
    private int _hintCount;
    private string _keyspace = "";
    private ReadOnlySequence<byte> _ahead;

    // The number of batches in the window that is executing, and in the two after it.
    private int _executing;
    private int _withRecords;
    private int _withSlots;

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
            foreach (ref Hint hint in _hints.AsSpan(0, _hintCount))
            {
                hint.Keyspace.PrefetchRecordShared(hint.Hash);
                hint = default;
            }

            _hintCount = 0;
            (_executing, _withRecords, _withSlots) = (_withRecords, _withSlots, PrefetchSlots());
        }

        _executing--;
    }

    /// <summary>Drops all references to the read and to the copies.</summary>
    public void End()
    {
        _ahead = default;
        _hints.AsSpan(0, _hintCount).Clear();
        _hintCount = 0;
    }

    /// <summary>Prefetches the slots of the next window and returns its number of batches.</summary>
    private int PrefetchSlots()
    {
        int batches = 0;
        FrameReader reader = new(_ahead, Frame.MaxRequestBytes);
        try
        {
            while (_hintCount < WindowOperations && reader.TryRead(out Frame frame))
            {
                if (frame.Kind != FrameKind.Batch)
                    continue;
                batches++;
                PrefetchSlots(frame.Payload);
            }

            _ahead = _hintCount < WindowOperations ? default : _ahead.Slice(reader.Consumed);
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
        if (count is < 1 or > MaxOperations || !RequestHeader.TryReadShard(batch, out int shard) || copies.Find(shard)?.Copy is not ShardCopy copy)
            return;
        _hints ??= new Hint[WindowOperations + MaxOperations];
        OperationReader reader = new(batch, count);
        ReadOnlySpan<byte> name = default;
        Keyspace? keyspace = null;
        bool writes = false;
        while (reader.TryRead(out Operation operation))
        {
            if (operation.Keyspace != name)
            {
                name = operation.Keyspace;
                _keyspace = Ascii.Equals(name, _keyspace) ? _keyspace : Encoding.UTF8.GetString(name);
                keyspace = copy.Store.Find(_keyspace);
            }

            if (keyspace is null)
                continue;
            ulong hash = KeyHash.Compute(operation.Key);
            keyspace.PrefetchSlotShared(hash);
            _hints[_hintCount++] = new Hint(keyspace, hash);
            writes |= operation.Kind == OperationKind.Set;
        }

        if (writes)
            copy.Log.PrefetchEnd(batch.Length - RequestHeader.Length);
    }

    private readonly record struct Hint(Keyspace Keyspace, ulong Hash);
}
