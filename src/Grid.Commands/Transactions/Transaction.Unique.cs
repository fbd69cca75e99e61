using Grid.Commands.Unique;
using Grid.Formats.Mutations;
using Grid.Formats.Queries;
using Grid.Storage;

namespace Grid.Commands.Transactions;

/// <content>The state that the check of unique indexes needs.</content>
internal sealed partial class Transaction
{
    /// <summary>The readers outlive the call.</summary>
    private UniqueReaders? _readers;

    /// <summary>The unique indexes that the silo knew when the call began, or null if there are none.</summary>
    public UniqueIndexes? UniqueIndexes => _fence.Routing.Unique;

    /// <summary>Whether the call has read a probe of another shard, which its client cannot have foreseen.</summary>
    public bool HasProbedOthers =>
        UniqueIndexes is not null && _remoteEntries.Exists(static entry => UniqueProbe.IsProbe(entry.Keyspace, entry.Key));

    /// <summary>Whether the call may skip the fetch of its probes, and have the other shards only confirm that its values are free.</summary>
    /// <remarks>
    /// Such a call is serialized at its last confirmation. An unlocked read of another shard could be stale by then, so it must have none.
    /// </remarks>
    internal bool MayAssumeFreeValues => _remoteEntries.Count == 0 && Remote is not { HasFetched: true } && rules.MaySkipFetch;

    /// <summary>Returns the reader of one of the <see cref="UniqueIndexes"/>.</summary>
    internal UniqueValueReader ReaderOf(IndexDefinition index) => (_readers ??= new UniqueReaders()).Of(index, UniqueIndexes);

    /// <summary>Returns the opened entries of all shards that match, or null if none does.</summary>
    internal List<Entry>? FindEntries<TState>(TState state, Func<Entry, TState, bool> matches)
    {
        List<Entry>? found = null;
        foreach (List<Entry> entries in (ReadOnlySpan<List<Entry>>)[Entries, _remoteEntries])
        {
            foreach (Entry entry in entries)
            {
                if (matches(entry, state))
                    (found ??= []).Add(entry);
            }
        }

        return found;
    }

    /// <summary>Returns the entry of a probe on its shard.</summary>
    /// <param name="probe">The probe.</param>
    /// <param name="assumesFree">Whether to skip the fetch. <see cref="MayAssumeFreeValues"/> must have held before the first probe.</param>
    internal Entry OpenProbe(UniqueProbe probe, bool assumesFree)
    {
        byte[] key = probe.ToKey();
        if (probe.Shard == ShardsOf(probe.Keyspace).Own)
            return OpenStaged(key);
        RemoteEntry remote = FindRemote(probe.Shard, StagingKeyspace.Name, key, KeyHash.Compute(key));
        if (!assumesFree)
            remote.DropLocal();
        else if (remote.Version == 0)
            UniqueProbe.AssumeFree(remote);
        return OpenRemote(remote);
    }

    /// <summary>Returns whether a keyspace has a unique index that another shard did not know when it evaluated a call.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="latestId">The other shard's <see cref="UniqueIndexes.LatestId"/>.</param>
    internal bool HasUniqueIndexAfter(string keyspace, long latestId)
    {
        foreach (IndexDefinition index in UniqueIndexes?.Of(keyspace) ?? [])
        {
            if (index.Unique!.Id > latestId)
                return true;
        }

        return false;
    }
}
