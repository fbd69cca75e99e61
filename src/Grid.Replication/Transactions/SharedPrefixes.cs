using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.HotKeys;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>Counts the calls across shards that a prefix rule with a colon as its delimiter would keep in one shard.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class SharedPrefixes
{
    private const byte Delimiter = (byte)':';

    private readonly FrequentKeys _counts = new();

    /// <summary>Counts a complete evaluation if all of its keys start with <c>PREFIX:NAME:</c>.</summary>
    public void Note(Transaction transaction, Instant now)
    {
        ReadOnlySpan<byte> common = FindCommonPrefix(transaction, out string keyspace);
        int nameEnd = common.LastIndexOf(Delimiter);
        int nameStart = nameEnd < 0 ? 0 : common[..nameEnd].LastIndexOf(Delimiter) + 1;
        if (nameStart is > 0 and <= PrefixRules.MaxPrefixBytes && nameStart < nameEnd)
            _counts.Add(keyspace, common[..nameStart], now.MonotonicMs);
    }

    /// <summary>Returns the most frequent prefixes of the last five to ten minutes, each with a lower bound on its calls.</summary>
    public IEnumerable<(string Keyspace, byte[] Prefix, long Calls)> Top(Instant now) =>
        _counts.Top(now.MonotonicMs).Select(static counted => (counted.Keyspace, counted.Key, counted.Count));

    /// <summary>Returns the bytes that start every opened key, or nothing if a key has a hash tag or another keyspace.</summary>
    private static ReadOnlySpan<byte> FindCommonPrefix(Transaction transaction, out string keyspace)
    {
        keyspace = "";
        ReadOnlySpan<byte> common = default;
        foreach (List<Entry> entries in (ReadOnlySpan<List<Entry>>)[transaction.Entries, transaction.RemoteEntries])
        {
            foreach (Entry entry in entries)
            {
                if (entry.Keyspace == StagingKeyspace.Name)
                    continue;
                if (keyspace.Length == 0)
                {
                    keyspace = entry.Keyspace;
                    common = entry.Key;
                }

                common = common[..common.CommonPrefixLength(entry.Key)];
                if (common.IsEmpty || entry.Keyspace != keyspace || HashTag.TryGet(entry.Key, out _))
                    return default;
            }
        }

        return common;
    }
}
