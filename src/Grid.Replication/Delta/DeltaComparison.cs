using System.Globalization;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Comparison;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Delta;

/// <summary>The next action in a comparison.</summary>
internal enum ComparisonPhase
{
    /// <summary>Call <see cref="DeltaComparison.Step"/>.</summary>
    Working,

    /// <summary>Call <see cref="DeltaComparison.WriteRequest"/>, and pass the response to <see cref="DeltaComparison.OnResponse"/>.</summary>
    Asking,

    /// <summary>The patch is complete.</summary>
    Done,
}

/// <summary>
/// The side of a comparison that has outdated data. It asks a <see cref="DeltaSource"/> questions until it has a <see cref="DeltaPatch"/>
/// that makes its data equal to the source's. It changes no data, and does not depend on how the messages are sent.
/// </summary>
/// <remarks>Not thread-safe. After an exception, the comparison cannot continue.</remarks>
internal sealed class DeltaComparison : IDisposable
{
    /// <summary>Approximates the bytes that a snapshot has for an entry besides its key and value.</summary>
    private const int EntryOverheadBytes = 16;

    private readonly DeltaOptions _options;
    private readonly Action<ReadOnlyMemory<byte>> _loadState;
    private readonly List<KeyspaceComparison> _keyspaces = [];
    private IEnumerator<bool>? _steps;
    private long _fullBytes;

    /// <param name="snapshot">The outdated data. The comparison disposes it when it is done.</param>
    /// <param name="loadState">Receives each part of the source's state, in order.</param>
    /// <param name="hasher">The source's hash functions.</param>
    /// <param name="options">The settings.</param>
    public DeltaComparison(RandomAccessSnapshot snapshot, Action<ReadOnlyMemory<byte>> loadState, EntryHasher hasher, DeltaOptions options)
    {
        Snapshot = snapshot;
        Hasher = hasher;
        _loadState = loadState;
        _options = options;
        Patch = new DeltaPatch(hasher);
        Questions.Ask(QuestionKind.Manifest, static _ => { }, OnManifest);
    }

    public ComparisonPhase Phase => _steps is not null ? ComparisonPhase.Working : Questions.IsEmpty ? ComparisonPhase.Done : ComparisonPhase.Asking;

    /// <summary>The differences found so far.</summary>
    public DeltaPatch Patch { get; }

    /// <summary>The memory that the comparison and its patch use, approximately.</summary>
    public long MemoryBytes => Questions.Bytes + Patch.DeletionBytes;

    /// <summary>The number of local entries compared so far.</summary>
    public long Entries { get; set; }

    internal RandomAccessSnapshot Snapshot { get; }

    internal EntryHasher Hasher { get; }

    internal QuestionQueue Questions { get; } = new();

    public void WriteRequest(PooledBuffer request) => Questions.WriteRequest(request, _options.MaxMessageBytes);

    /// <summary>Accepts the response to the last request. The patch keeps the array.</summary>
    public void OnResponse(byte[] response) => _steps = Handle(response).GetEnumerator();

    /// <summary>Reads a few hundred entries or items. The caller must be the store's writer.</summary>
    /// <exception cref="MalformedException">The response is invalid.</exception>
    /// <exception cref="DeltaException">A full sync is cheaper, or the digests do not match.</exception>
    public void Step()
    {
        ObjectDisposedException.ThrowIf(Snapshot.IsDisposed, Snapshot);
        if (!_steps!.MoveNext())
            _steps = null;
    }

    /// <inheritdoc/>
    public void Dispose() => Snapshot.Dispose();

    private IEnumerable<bool> Handle(byte[] response)
    {
        foreach (bool step in Questions.Handle(response))
            yield return step;
        if (!Questions.IsEmpty)
        {
            CheckCost();
            yield break;
        }

        foreach (KeyspacePatch keyspace in Patch.Keyspaces)
            keyspace.Verify(keyspace.PredictedDigest, "the differences");
        Dispose();
    }

    private void CheckCost()
    {
        long projected = MemoryBytes + _keyspaces.Sum(static keyspace => keyspace.ProjectedBytes);
        if (projected > _fullBytes * _options.MaxShare)
        {
            throw new DeltaException(
                string.Create(CultureInfo.InvariantCulture, $"the differences would take about {projected:N0} of {_fullBytes:N0} bytes"),
                isMismatch: false);
        }
    }

    private IEnumerable<bool> OnManifest(ReadOnlyMemory<byte> answer)
    {
        SpanReader reader = new(answer.Span);
        AskForState(0, parts: reader.ReadVarInt());
        Dictionary<(int, string), SnapshotKeyspace> local = Snapshot.Keyspaces.ToDictionary(static keyspace => (keyspace.Id, keyspace.Name));
        while (reader.Remaining > 0)
        {
            KeyspacePatch patch = new(reader.ReadVarInt(), Encoding.UTF8.GetString(reader.ReadBytes()), reader.ReadVarLong());
            _fullBytes += reader.ReadVarLong() + (patch.Entries * EntryOverheadBytes);
            Patch.Keyspaces.Add(patch);
            if (patch.Entries == 0)
                continue;
            SnapshotKeyspace? old = local.GetValueOrDefault((patch.Id, patch.Name));
            HashRanges ranges = HashRanges.For(Math.Max(patch.Entries, old?.Entries ?? 0), _options.EntriesPerRange);
            _keyspaces.Add(new KeyspaceComparison(this, Patch.Keyspaces.Count - 1, old, patch, ranges));
            _keyspaces[^1].AskForRanges();
        }

        return [];
    }

    private void AskForState(int part, int parts)
    {
        if (part == parts)
            return;
        Questions.Ask(QuestionKind.State, question => question.WriteVarInt(part), answer =>
        {
            // A full sync sends the state too.
            _fullBytes += (long)(answer.Length / _options.MaxShare);
            _loadState(answer);
            AskForState(part + 1, parts);
            return [];
        });
    }
}
