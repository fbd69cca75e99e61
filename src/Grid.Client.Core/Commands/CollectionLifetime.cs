using Grid.Client.Operations;

namespace Grid.Client.Commands;

/// <summary>How a command can create a collection.</summary>
internal enum Creation
{
    /// <summary>The collection exists after the command.</summary>
    Adds,

    /// <summary>The command can leave the collection missing, but never removes it.</summary>
    MayAdd,

    /// <summary>The command replaces the entry and its expiry, so any result is a new collection.</summary>
    Replaces,
}

/// <summary>The commands that give a new collection the <see cref="KeyspaceOptions.TimeToLive"/>. Immutable.</summary>
/// <remarks>They run in one <c>GRID.BATCH</c> with the command that creates it, which silos of every release understand.</remarks>
internal sealed class CollectionLifetime
{
    private readonly byte[] _expire;
    private readonly byte[] _expireIfNew;

    public CollectionLifetime(string keyspace, byte[] key, long timeToLiveMs)
    {
        Entry = new CallKey(keyspace, key, IsWritten: true);
        using (CommandBuilder expire = CommandBuilder.Start("PEXPIRE"u8).Add(key).Add(timeToLiveMs))
            _expire = expire.Written.ToArray();

        // A version is that from before the call, even after the call has written the entry.
        using CommandBuilder expireIfNew = StartCondition("VERSION"u8).Add(keyspace).Add(_expire);
        _expireIfNew = expireIfNew.Written.ToArray();
    }

    public CallKey Entry { get; }

    /// <summary>Returns the command that follows a creating one. That must replace the entry, or be the call's first write to it.</summary>
    public ReadOnlySpan<byte> After(Creation creation) => creation == Creation.Replaces ? _expire : _expireIfNew;

    /// <summary>Adds two alternatives to a batch: a command for an existing collection, and the same one with the expiry.</summary>
    public void AddAlternatives(CommandBuilder batch, string keyspace, ReadOnlySpan<byte> command)
    {
        using (CommandBuilder ifPresent = StartCondition("PRESENT"u8).Add(keyspace).Add(command))
            batch.Add(keyspace).Add(ifPresent.Written);
        using CommandBuilder ifAbsent = StartCondition("ABSENT"u8).Add(keyspace).Add(command).Add(Entry.Keyspace).Add(_expire);
        batch.Add(keyspace).Add(ifAbsent.Written);
    }

    private CommandBuilder StartCondition(ReadOnlySpan<byte> kind) =>
        CommandBuilder.Start("GRID.BATCH"u8).Add("ATOMIC"u8).Add(1).Add(Entry.Keyspace).Add(Entry.Key).Add(kind).Add("\0\0\0\0\0\0\0\0"u8);
}
