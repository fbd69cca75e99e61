using Grid.Formats.Commands;

namespace Grid.Replication.Transactions;

/// <summary>The patterns whose keys calls are listing on a shard.</summary>
/// <remarks>
/// A pattern is a lock in the <see cref="LockTable"/>. A call that lists it claims the lock exclusively, and the writers of matching keys
/// share it. No such key is therefore written while the call holds the lock (invariant T9).
/// </remarks>
internal sealed class ListedPatterns
{
    /// <summary>A match that takes longer counts as one, which only makes the writer wait.</summary>
    private const int MaxMatchSteps = 4096;

    private readonly Dictionary<LockKey, (byte[] Pattern, int Claims)> _patterns = [];

    public bool IsEmpty => _patterns.Count == 0;

    public void Add(LockKey key, byte[] pattern) => _patterns[key] = (pattern, _patterns.GetValueOrDefault(key).Claims + 1);

    public void Remove(LockKey key)
    {
        if (_patterns.Remove(key, out (byte[] Pattern, int Claims) listed) && listed.Claims > 1)
            _patterns.Add(key, (listed.Pattern, listed.Claims - 1));
    }

    /// <summary>Returns the locks of a keyspace's patterns.</summary>
    public IEnumerable<LockKey> Of(string keyspace) => _patterns.Keys.Where(key => key.Keyspace == keyspace);

    /// <summary>Returns the locks of the patterns that a key matches, or null if there are none.</summary>
    public List<LockKey>? Match(string keyspace, ReadOnlySpan<byte> key)
    {
        List<LockKey>? matches = null;
        foreach ((LockKey listed, (byte[] pattern, _)) in _patterns)
        {
            if (listed.Keyspace == keyspace && (Glob.IsMatch(pattern, key, MaxMatchSteps, out long steps) || steps > MaxMatchSteps))
                (matches ??= []).Add(listed);
        }

        return matches;
    }
}
