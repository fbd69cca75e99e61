using System.Collections.Concurrent;
using Grid.Node.Time;
using Orleans.Runtime.GrainDirectory;

namespace Grid.Silo.Shards;

/// <summary>
/// Remembers where a primary is moving until the silos' reports show it. Without a hint, each call during a handover goes to the previous
/// silo, which reads the shard record and polls the copies before it forwards the call.
/// </summary>
/// <remarks>Thread-safe. Bounded by the number of shards. After a wrong hint, the misplaced activation forwards the call.</remarks>
internal sealed class PrimaryHints(IGrainDirectoryCache cache, TimeProvider time)
{
    private const int LifetimeMs = 1000;

    private readonly ConcurrentDictionary<int, (string Silo, long UntilMs)> _hints = new();

    /// <summary>Directs this silo's next calls for a shard to the given silo.</summary>
    public void Note(int shard, string silo)
    {
        _hints[shard] = (silo, time.NowMs + LifetimeMs);
        cache.Remove(ShardDirectory.IdOf(shard));
    }

    /// <summary>Returns the silo of a recent hint, or null.</summary>
    public string? Find(int shard) =>
        _hints.TryGetValue(shard, out (string Silo, long UntilMs) hint) && time.NowMs < hint.UntilMs ? hint.Silo : null;
}
