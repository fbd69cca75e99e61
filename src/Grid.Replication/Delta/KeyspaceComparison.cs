using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Comparison;
using Grid.Storage;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Delta;

/// <summary>
/// Compares one keyspace. The source sends its newer entries and a digest of each hash range. A range that still differs has entries that
/// were deleted or rolled back, and is compared by the fingerprints of its entries.
/// </summary>
/// <param name="comparison">The comparison.</param>
/// <param name="index">The keyspace's position in the manifest.</param>
/// <param name="old">The local keyspace, or null if there is none.</param>
/// <param name="patch">Receives the differences.</param>
/// <param name="ranges">The division of the hash space.</param>
internal sealed class KeyspaceComparison(DeltaComparison comparison, int index, SnapshotKeyspace? old, KeyspacePatch patch, HashRanges ranges)
{
    /// <summary>The number of newer entries from which their total size can be estimated.</summary>
    private const int MinSampleEntries = 64;

    /// <summary>The fingerprints of the local entries that the entries of the current step replace.</summary>
    private readonly HashSet<ulong> _replaced = [];
    private long _nextRange;
    private long _newerBytes;

    /// <summary>The estimated size of the newer entries that are still to come. Hash order makes the ranges so far a random sample.</summary>
    public long ProjectedBytes =>
        patch.Written < MinSampleEntries ? 0 : (long)(_newerBytes * (double)(ranges.Count - _nextRange) / _nextRange);

    public void AskForRanges() => comparison.Questions.Ask(QuestionKind.Ranges, question => WriteRange(question, _nextRange), OnRanges);

    private IEnumerable<bool> OnRanges(ReadOnlyMemory<byte> answer)
    {
        do
        {
            answer = CompareGroup(answer);
            yield return true;
        }
        while (!answer.IsEmpty && _nextRange < ranges.Count);
        if (_nextRange < ranges.Count)
            AskForRanges();
    }

    /// <returns>The rest of the answer.</returns>
    private ReadOnlyMemory<byte> CompareGroup(ReadOnlyMemory<byte> answer)
    {
        long first = _nextRange;
        RangeScan scan = ranges.Scan(comparison.Hasher, old, first, ranges.GroupAt(first), visitor: null);
        ulong[] digests = scan.Digests;
        comparison.Entries += scan.Entries;
        foreach (ulong digest in digests)
            patch.AddOld(digest);
        ReadOnlyMemory<byte> newer = DeltaFormat.TakeBytes(ref answer);
        Receive(newer, first, digests);
        SpanReader reader = new(answer.Span);
        for (int i = 0; i < digests.Length; i++)
        {
            uint excess = (uint)digests[i] - reader.ReadUInt32();
            if (excess != 0)
                Reconcile(first + i, excess);
        }

        patch.ExpectedDigest += reader.ReadUInt64();
        _newerBytes += newer.Length;
        _nextRange += digests.Length;
        return answer[reader.Position..];
    }

    /// <summary>Adds entries to the patch, and updates the digests of the ranges from <paramref name="first"/> on.</summary>
    private void Receive(ReadOnlyMemory<byte> entries, long first, Span<ulong> digests)
    {
        _replaced.Clear();
        patch.Write(entries);
        for (SpanReader reader = new(entries.Span); reader.Remaining > 0; patch.Written++)
        {
            DeltaEntry entry = DeltaEntry.Read(ref reader);
            ulong hash = KeyHash.Compute(entry.Key);
            long position = ranges.RangeOf(hash) - first;
            if ((ulong)position >= (ulong)digests.Length)
                throw new MalformedException($"An answer about range {first} has an entry of range {first + position}.");
            ulong change = comparison.Hasher.FingerprintOf(entry.Key, entry.Header);
            long oldItems = 0;
            if (old is not null && old.TryFind(entry.Key, hash, out EntryView before))
            {
                ulong replaced = comparison.Hasher.FingerprintOf(entry.Key, before);
                _replaced.Add(replaced);
                change -= replaced;
                oldItems = before.Type == entry.Header.Type ? EntryHeader.Of(before).Items : 0;
            }

            digests[(int)position] += change;
            patch.PredictedDigest += change;
            if (!entry.IsLarge)
                continue;
            patch.LargeEntries.Add(new LargeEntryPatch(entry.Key.ToArray(), entry.Header, oldItems));
            new LargeEntryComparison(comparison, index, old, patch.LargeEntries[^1]).Begin();
        }
    }

    /// <summary>Handles a range whose digest exceeds the source's. If that is due to one deleted entry, the excess is its fingerprint.</summary>
    private void Reconcile(long range, uint excess)
    {
        List<uint> fingerprints = [];
        VisitUnreplaced(range, (_, fingerprint) => fingerprints.Add((uint)fingerprint));
        if (fingerprints.Contains(excess))
        {
            Delete(range, [excess]);
            return;
        }

        comparison.Questions.Ask(
            QuestionKind.Fingerprints,
            question =>
            {
                WriteRange(question, range);
                fingerprints.ForEach(question.WriteUInt32);
            },
            answer => OnDifferences(range, answer));
    }

    private IEnumerable<bool> OnDifferences(long range, ReadOnlyMemory<byte> answer)
    {
        Receive(DeltaFormat.TakeBytes(ref answer), range, stackalloc ulong[1]);
        HashSet<uint> unmatched = [];
        for (SpanReader reader = new(answer.Span); reader.Remaining > 0;)
            unmatched.Add(reader.ReadUInt32());
        Delete(range, unmatched);
        return [];
    }

    private void Delete(long range, HashSet<uint> fingerprints) => VisitUnreplaced(range, (key, fingerprint) =>
    {
        if (!fingerprints.Contains((uint)fingerprint))
            return;
        patch.PredictedDigest -= fingerprint;
        patch.Delete(key);
    });

    private void VisitUnreplaced(long range, Action<ReadOnlySpan<byte>, ulong> visit) =>
        ranges.Scan(comparison.Hasher, old, range, count: 1, (key, in _, fingerprint) =>
        {
            if (!_replaced.Contains(fingerprint))
                visit(key, fingerprint);
        });

    private void WriteRange(PooledBuffer question, long range)
    {
        question.WriteVarInt(index);
        ranges.Write(question, range);
    }
}
