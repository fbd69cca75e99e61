using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Commands.Transactions;

/// <content>Supports the calls that move keys between shards, and finds the keys that a prefix rule could keep together.</content>
internal sealed partial class Transaction
{
    /// <summary>Makes the rest of the call act for the run that moves keys. Nothing expires, and no unique index is checked.</summary>
    /// <exception cref="CommandException">The token is not that of the current run.</exception>
    internal KeyRelocation BeginRelocation(string token)
    {
        if (token.Length == 0 || _routing.Relocation is not { } relocation || relocation.Token != token)
            throw new CommandException("FENCED Another run has taken over the conversion, or this silo has not loaded it yet");
        BeginFollowingPart();
        return relocation;
    }

    /// <summary>Opens a key in this shard, whether or not it belongs here.</summary>
    internal Entry OpenForRelocation(string keyspace, ReadOnlySpan<byte> key) => OpenForPeer(keyspace, key, ignoresExpiry: true);

    /// <summary>Returns the bytes that start every opened key, or nothing if a key has a hash tag or another keyspace.</summary>
    public ReadOnlySpan<byte> FindCommonPrefix(out string keyspace)
    {
        keyspace = "";
        ReadOnlySpan<byte> common = default;
        foreach (List<Entry> entries in (ReadOnlySpan<List<Entry>>)[Entries, _remoteEntries])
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
