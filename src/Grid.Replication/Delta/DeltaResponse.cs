using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Comparison;
using Grid.Storage;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Delta;

/// <summary>Answers the questions of one request in short steps, until all are answered or the response is full.</summary>
/// <remarks>The last answer can cover only the start of what was asked. Not thread-safe.</remarks>
internal sealed class DeltaResponse : IDisposable
{
    /// <summary>Limits the time for a response whose steps add few bytes.</summary>
    private const int MaxSteps = 512;

    private const int StepBytes = 64 << 10;

    private readonly DeltaSource _source;
    private readonly IReadOnlyList<byte[]> _state;
    private readonly IEnumerator<bool> _steps;
    private readonly PooledBuffer _response = PooledBuffer.Rent(StepBytes);
    private readonly PooledBuffer _answer = PooledBuffer.Rent(StepBytes);
    private readonly PooledBuffer _entries = PooledBuffer.Rent(StepBytes);
    private int _stepsDone;

    public DeltaResponse(DeltaSource source, IReadOnlyList<byte[]> state, byte[] request)
    {
        _source = source;
        _state = state;
        _steps = AnswerAll(request).GetEnumerator();
    }

    /// <summary>The answers, once <see cref="Step"/> has returned false.</summary>
    public ReadOnlySpan<byte> Bytes => _response.Span;

    private bool IsFull => _response.Length + _answer.Length >= _source.Options.MaxMessageBytes || _stepsDone >= MaxSteps;

    /// <summary>Reads a few hundred entries or items. The caller must be the store's writer.</summary>
    /// <returns>Whether more steps are needed.</returns>
    /// <exception cref="ObjectDisposedException">The snapshot has ended.</exception>
    /// <exception cref="MalformedException">A question is invalid.</exception>
    /// <exception cref="DeltaException">The data cannot be compared in short steps.</exception>
    public bool Step()
    {
        ObjectDisposedException.ThrowIf(_source.Snapshot.IsDisposed, _source.Snapshot);
        _stepsDone++;
        return _steps.MoveNext();
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _steps.Dispose();
        _response.Release();
        _answer.Release();
        _entries.Release();
    }

    private IEnumerable<bool> AnswerAll(ReadOnlyMemory<byte> request)
    {
        while (!request.IsEmpty && !IsFull)
        {
            foreach (bool step in Answer(DeltaFormat.TakeBytes(ref request).Span))
                yield return step;
            _response.WriteBytes(_answer.Span);
            _answer.Truncate(0);
            yield return true;
        }
    }

    /// <summary>Starts to write an answer, and returns its remaining steps.</summary>
    private IEnumerable<bool> Answer(ReadOnlySpan<byte> question)
    {
        SpanReader reader = new(question);
        var kind = (QuestionKind)reader.ReadByte();
        switch (kind)
        {
            case QuestionKind.Manifest:
                WriteManifest();
                return [];
            case QuestionKind.State:
                _answer.Write(ElementAt(_state, reader.ReadVarInt()));
                return [];
            case QuestionKind.Ranges:
                return WriteRanges(ReadKeyspace(ref reader), HashRanges.Read(ref reader, out long first), first);
            case QuestionKind.Fingerprints:
                WriteDifferences(ReadKeyspace(ref reader), HashRanges.Read(ref reader, out long range), range, reader.Rest);
                return [];
            case QuestionKind.Chunks:
                return WriteChunks(ReadItems(ref reader), reader.ReadVarInt());
            case QuestionKind.Items:
                return WriteItems(ReadItems(ref reader));
            default:
                throw new MalformedException($"Question kind {(byte)kind} is not known to this version.");
        }
    }

    private void WriteManifest()
    {
        _answer.WriteVarInt(_state.Count);
        foreach (SnapshotKeyspace keyspace in _source.Snapshot.Keyspaces)
        {
            _answer.WriteVarInt(keyspace.Id);
            _answer.WriteText(keyspace.Name);
            _answer.WriteVarLong(keyspace.Entries);
            _answer.WriteVarLong(keyspace.DataBytes);
        }
    }

    private IEnumerable<bool> WriteRanges(SnapshotKeyspace keyspace, HashRanges ranges, long range)
    {
        do
        {
            WriteGroup(keyspace, ranges, range);
            range += ranges.GroupAt(range);
            yield return true;
        }
        while (range < ranges.Count && !IsFull);
    }

    private void WriteGroup(SnapshotKeyspace keyspace, HashRanges ranges, long first)
    {
        _entries.Truncate(0);
        ulong[] digests = ranges.Scan(_source.Hasher, keyspace, first, ranges.GroupAt(first), WriteIfNewer).Digests;
        _answer.WriteBytes(_entries.Span);
        ulong sum = 0;
        foreach (ulong digest in digests)
        {
            _answer.WriteUInt32((uint)digest);
            sum += digest;
        }

        _answer.WriteUInt64(sum);
    }

    private void WriteIfNewer(ReadOnlySpan<byte> key, in EntryView entry, ulong fingerprint)
    {
        if (entry.Version > _source.SharedVersion)
            DeltaEntry.Write(_entries, key, entry, _source.Options.MaxInlineBytes);
    }

    /// <summary>Writes the older entries that the other side lacks, and then its fingerprints that match no older entry.</summary>
    private void WriteDifferences(SnapshotKeyspace keyspace, HashRanges ranges, long range, ReadOnlySpan<byte> fingerprints)
    {
        HashSet<uint> unmatched = [];
        for (SpanReader reader = new(fingerprints); reader.Remaining > 0;)
            unmatched.Add(reader.ReadUInt32());
        _entries.Truncate(0);
        ranges.Scan(_source.Hasher, keyspace, range, count: 1, (key, in entry, fingerprint) =>
        {
            if (entry.Version <= _source.SharedVersion && !unmatched.Remove((uint)fingerprint))
                DeltaEntry.Write(_entries, key, entry, _source.Options.MaxInlineBytes);
        });
        _answer.WriteBytes(_entries.Span);
        foreach (uint fingerprint in unmatched.Order())
            _answer.WriteUInt32(fingerprint);
    }

    private IEnumerable<bool> WriteChunks(AskedItems asked, int itemsPerChunk)
    {
        if (!int.IsPow2(itemsPerChunk) || itemsPerChunk > ItemChunker.MaxItemsPerChunk)
            throw new MalformedException($"Chunks of {itemsPerChunk} items are not supported.");
        ItemChunker chunker = new(_source.Hasher, itemsPerChunk, asked.Rank, asked.Count);
        int written = 0;
        do
        {
            chunker.Step(Open(asked));
            while (written < chunker.Chunks.Count)
                chunker.Chunks[written++].Write(_answer);
            yield return true;
        }
        while (!chunker.IsDone && (written == 0 || !IsFull));
        _answer.WriteUInt64(chunker.Digest);
    }

    private IEnumerable<bool> WriteItems(AskedItems asked)
    {
        long rank = asked.Rank, end = asked.Rank + asked.Count;
        do
        {
            EntryItems items = Open(asked);
            int stepEnd = _answer.Length + StepBytes;
            do
                items.At(rank++).Write(_answer);
            while (rank < end && _answer.Length < stepEnd && !IsFull);
            yield return true;
        }
        while (rank < end && !IsFull);
    }

    /// <summary>Looks the entry up again, because its record can move between steps.</summary>
    private EntryItems Open(AskedItems asked)
    {
        asked.Keyspace.TryFind(asked.Key, KeyHash.Compute(asked.Key), out EntryView entry);
        return new EntryItems(entry, _source.Snapshot.Collection);
    }

    private AskedItems ReadItems(ref SpanReader reader)
    {
        AskedItems asked = new(ReadKeyspace(ref reader), reader.ReadBytes().ToArray(), reader.ReadVarLong(), reader.ReadVarLong());
        bool exists = asked.Keyspace.TryFind(asked.Key, KeyHash.Compute(asked.Key), out EntryView entry);
        return exists && asked.Count > 0 && asked.Count <= EntryHeader.Of(entry).Items - asked.Rank
            ? asked
            : throw new MalformedException($"The entry does not have {asked.Count} items from rank {asked.Rank} on.");
    }

    private SnapshotKeyspace ReadKeyspace(ref SpanReader reader) => ElementAt(_source.Snapshot.Keyspaces, reader.ReadVarInt());

    private static T ElementAt<T>(IReadOnlyList<T> list, int index) =>
        index < list.Count ? list[index] : throw new MalformedException($"A question refers to element {index} of {list.Count} in the manifest.");

    private sealed record AskedItems(SnapshotKeyspace Keyspace, byte[] Key, long Rank, long Count);
}
