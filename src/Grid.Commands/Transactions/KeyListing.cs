using Grid.Commands.Databases;
using Grid.Formats.Binary;
using Grid.Storage;

namespace Grid.Commands.Transactions;

/// <summary>Finds the keys of a keyspace on any shard, for one evaluation of a call.</summary>
/// <remarks>
/// Each key of a <see cref="KeyPage"/> is opened, so that its expiry and the call's own deletes count. The validation of the page proves
/// that no other key has been created.
/// </remarks>
internal sealed class KeyListing(Transaction transaction)
{
    private const int MinPageEntries = 256;
    private const int MaxPageEntries = 1 << 16;
    private const int MaxPatternBytes = 64 << 10;

    /// <summary>The page that was read last. A scan continues in it, so that it needs O(log n) rounds of fetches whatever its count is.</summary>
    private Contents? _last;

    /// <inheritdoc cref="Transaction.OwnPages"/>
    public List<KeyPage> OwnPages { get; } = [];

    /// <summary>Returns the number of stored entries after the call's changes, including expired ones that have not been removed.</summary>
    public long Count(string keyspace)
    {
        ShardRange shards = transaction.ShardsOf(keyspace);
        long count = 0;
        for (int index = 0; index < shards.Count; index++)
            count += Load(new KeyPage(shards.First + index, Start: 0, Entries: 0, keyspace, KeyScan.AnyKey)).StoredEntries;
        foreach (Entry entry in ChangesOf(keyspace))
            count += (entry.Exists ? 1 : 0) - (entry.Version != 0 || entry.StoredState == EntryState.Expired ? 1 : 0);
        return count;
    }

    /// <summary>Returns all entries whose keys match a pattern.</summary>
    public List<Entry> List(string keyspace, byte[] pattern)
    {
        KeyWalk<Entry> walk = Walk(keyspace);
        foreach (int index in walk.All())
            walk.Position = Read(keyspace, index, walk.Position, pattern, MaxPageEntries, walk.Found);
        return [.. Written(keyspace, pattern).Union(walk.Found)];
    }

    /// <summary>Starts a walk over the shards of a keyspace.</summary>
    public KeyWalk<Entry> Walk(string keyspace) => new(transaction.ShardsOf(keyspace).Count) { Conversions = transaction.Conversions };

    /// <summary>Returns the matching entries that the call has written.</summary>
    public List<Entry> Written(string keyspace, byte[] pattern) =>
        ChangesOf(keyspace).FindAll(entry => entry.Exists && transaction.IsMatch(pattern, entry.Key));

    /// <summary>Returns the matching entries that the call has created, which no page has.</summary>
    public List<Entry> Created(string keyspace, byte[] pattern) => Written(keyspace, pattern).FindAll(static entry => entry.Version == 0);

    /// <summary>Adds up to about <paramref name="count"/> stored entries of one shard to a list.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="index">The index of the shard among those of the keyspace.</param>
    /// <param name="position">The lowest hash.</param>
    /// <param name="pattern">The pattern that the keys must match.</param>
    /// <param name="count">The number of keys to open.</param>
    /// <param name="found">The list.</param>
    /// <returns>The next position, or 0 at the end of the shard.</returns>
    public ulong Read(string keyspace, int index, ulong position, byte[] pattern, int count, List<Entry> found)
    {
        Contents page = Find(new KeyPage(transaction.ShardsOf(keyspace).First + index, position, count, keyspace, pattern));
        int next = page.Hashes.BinarySearch(position) is var at && at < 0 ? ~at : at;
        while (next > 0 && page.Hashes[next - 1] == position)
            next--;
        for (int end = next + count; next < page.Keys.Count && (next < end || page.Hashes[next] == page.Hashes[next - 1]); next++)
        {
            transaction.Spend(1);

            // A void evaluation guesses that the key exists, so that the call goes on to the other keys that it needs.
            Entry entry = transaction.Open(keyspace, page.Keys[next]);
            if (entry.Exists || entry is { Remote.Version: 0, IsWritten: false })
                found.Add(entry);
        }

        return next < page.Keys.Count ? page.Hashes[next] : page.Next;
    }

    private Contents Find(KeyPage wanted)
    {
        if (wanted.Pattern.Length > MaxPatternBytes)
            throw CommandException.Limit($"a pattern can have at most {MaxPatternBytes >> 10} KiB here");
        int entries = wanted.Entries;
        if (_last is { Page: var page } last && (page.Shard, page.Keyspace) == (wanted.Shard, wanted.Keyspace)
            && page.Pattern.AsSpan().SequenceEqual(wanted.Pattern) && wanted.Start >= page.Start)
        {
            if (last.Next == 0 || wanted.Start < last.Next)
                return last;
            entries = Math.Max(entries, 4 * page.Entries);
        }

        return _last = Load(wanted with { Entries = Math.Clamp(entries, MinPageEntries, MaxPageEntries) });
    }

    /// <summary>Returns the entries of a keyspace that the call has changed on any shard.</summary>
    private List<Entry> ChangesOf(string keyspace)
    {
        transaction.Spend(transaction.Entries.Count + transaction.RemoteEntries.Count);
        return [.. transaction.AllEntries.Where(entry => entry.IsChanged && entry.Keyspace == keyspace)];
    }

    /// <summary>A page that has yet to be fetched is guessed to be the empty end of its shard.</summary>
    private Contents Load(KeyPage page)
    {
        SpanReader reader = new(transaction.ReadPage(page));
        if (reader.Remaining == 0)
            return new Contents(page, 0, 0);
        if (reader.ReadByte() == 0)
            throw CommandException.Limit("matching the pattern takes too many steps; use a simpler one, or raise Grid:MaxCallSteps");
        Contents contents = new(page, reader.ReadVarLong(), reader.ReadUInt64());
        while (reader.Remaining > 0)
        {
            contents.Keys.Add(reader.ReadBytes().ToArray());
            contents.Hashes.Add(KeyHash.Compute(contents.Keys[^1]));
        }

        transaction.Spend(1 + contents.Keys.Count);
        return contents;
    }

    private sealed record Contents(KeyPage Page, long StoredEntries, ulong Next)
    {
        public List<byte[]> Keys { get; } = [];

        public List<ulong> Hashes { get; } = [];
    }
}
