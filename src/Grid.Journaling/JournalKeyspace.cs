using System.Runtime.CompilerServices;
using Grid.Client;

namespace Grid.Journaling;

/// <summary>The keyspace of a journal storage.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class JournalKeyspace(IGrid grid, string name, Durability durability, RetryPolicy retries)
{
    /// <summary>The start of the default names. The cluster refuses settings that would remove entries from such a keyspace.</summary>
    public const string NamePrefix = "orleans:journals:";

    /// <summary>The timeout of one attempt. It limits the time for which a call delays a silo that stops together with the grid.</summary>
    private static readonly TimeSpan AttemptTimeout = TimeSpan.FromSeconds(5);

    private volatile bool _keepsEntries;

    public IKeyspace<byte[], byte[]> Entries { get; } = grid.GetKeyspace<byte[], byte[]>(
        name, new KeyspaceOptions { Durability = durability, ReadMode = ReadMode.Linearizable, Timeout = AttemptTimeout });

    public RetryPolicy Retries => retries;

    /// <summary>Checks, until it has succeeded once, that the keyspace's settings never remove an entry.</summary>
    /// <exception cref="InvalidOperationException">The keyspace has eviction, a time to live or an idle time.</exception>
    public async ValueTask EnsureKeepsEntriesAsync(string journal, CancellationToken cancellationToken)
    {
        if (_keepsEntries)
            return;
        KeyspaceSettings settings = await retries
            .RunAsync(journal, () => grid.GetKeyspaceSettingsAsync(name, cancellationToken), cancellationToken).ConfigureAwait(false);
        if (settings is not { Eviction: KeyspaceEviction.None, TimeToLive: null, IdleTime: null })
        {
            throw new InvalidOperationException(
                $"Journal '{journal}' was not written, because keyspace '{name}' has eviction, a time to live or an idle time, which " +
                "would lose it. Remove those settings, or use another keyspace.");
        }

        _keepsEntries = true;
    }

    /// <summary>Returns the journals whose IDs have a prefix, in no order. The scan visits all entries of the keyspace.</summary>
    public async IAsyncEnumerable<(string Id, byte[]? Header)> ScanAsync(
        string prefix, bool withHeaders, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // Orleans lists the jobs when a silo has failed, and so during a failover. After an error, it would wait for minutes to try again.
        CallOptions call = new() { Timeout = retries.Timeout };
        ScanOptions scan = new() { Prefix = JournalKeys.HeadersWithPrefix(prefix), KeysOnly = !withHeaders };
        await foreach (ScanEntry<byte[], byte[]> entry in Entries.ScanAsync(scan, call, cancellationToken).ConfigureAwait(false))
            yield return (JournalKeys.IdOf(entry.Key), withHeaders ? entry.Value : null);
    }
}
