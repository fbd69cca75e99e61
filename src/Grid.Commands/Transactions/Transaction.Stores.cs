using Grid.Commands.Stores;
using Grid.Formats.Operations;

namespace Grid.Commands.Transactions;

/// <content>A call that reads keys of this shard whose values are not in memory.</content>
internal sealed partial class Transaction
{
    /// <summary>How many commands a void evaluation runs after its latest miss. Its guesses could make a loop endless.</summary>
    private const int MaxGuesses = 1024;

    private int _guesses;

    /// <summary>
    /// The entries that the call has read although they must be fetched first, or null. The evaluation is then void. It continues as if
    /// they were missing, so that one round fetches many.
    /// </summary>
    public List<Entry>? Misses { get; private set; }

    /// <summary>What the call asks of a backing store, or null. The owner of the transaction executes it and writes the reply.</summary>
    public StoreRequest? StoreRequest { get; set; }

    /// <summary>The entries of other shards that the call has opened.</summary>
    public List<Entry> RemoteEntries => _remoteEntries;

    /// <inheritdoc cref="KeyspaceRouting.FindBacked"/>
    public BackedKeyspace? FindBacked(string keyspace) => _fence.Routing.FindBacked(keyspace);

    /// <inheritdoc cref="IShardRules.NeedsFetch"/>
    internal bool NeedsFetch(Entry entry) => _fence.Routing.Backed is not null && rules.NeedsFetch(entry);

    internal void AddMiss(Entry entry)
    {
        (Misses ??= []).Add(entry);
        _guesses = 0;
    }

    /// <summary>A number that grows with each read of something that has not been fetched. It is 0 until the first one.</summary>
    internal long MissCount => (Remote is { HasMissed: true } view ? view.Misses : 0) + (Misses?.Count ?? 0);

    /// <summary>Counts a command of a void evaluation.</summary>
    /// <exception cref="CommandException">The evaluation must end.</exception>
    internal void CountGuess()
    {
        Remote?.CountCommand();
        if (Misses is not null && ++_guesses > MaxGuesses)
            throw CommandException.NotFetched();
    }

    /// <summary>Checks that a command which works on all keys of a keyspace would not overlook the rows of a database.</summary>
    /// <exception cref="CommandException">The keyspace has a backing store.</exception>
    internal void DemandNoStore(string keyspace, string command)
    {
        if (FindBacked(keyspace) is not null)
            throw new CommandException(
                $"{StoreErrorCodes.Unsupported} {command} cannot use keyspace '{keyspace}', which has a backing store");
    }
}
