using Grid.Commands.Transactions;
using Grid.Formats.Operations;

namespace Grid.Replication.Primary.Execution;

/// <content>What a transaction asks about its shard.</content>
internal sealed partial class CommandExecutor
{
    int IShardRules.ShardOf(string keyspace, ReadOnlySpan<byte> key)
    {
        if (Coordinator is null)
            return -1;
        _usesOutdatedRemoteKey |= KeyCheck!.IsOutdated(_checkedRouting, keyspace);
        return KeyCheck.ShardOf(keyspace, key);
    }

    bool IShardRules.MaySkipFetch => Coordinator is { LocalReads.IsPaused: false };

    void IShardRules.ReadLocalCopy(RemoteEntry entry) => Coordinator?.LocalReads.Read(entry, KeyCheck!.Routing, _now);

    ShardRange IShardRules.ShardsOf(string keyspace) =>
        KeyCheck is null ? ShardRange.Only : Coordinator is null ? default : KeyCheck.ShardsOf(keyspace);

    bool IShardRules.Owns(string keyspace, ReadOnlySpan<byte> key) => KeyCheck?.Owns(keyspace, key) ?? true;

    long IShardRules.DefaultTimeToLiveMs(string keyspace) => term.Options.Keyspaces.GetValueOrDefault(keyspace)?.TimeToLiveMs ?? 0;

    KeyspaceRouting IShardRules.Routing => KeyCheck?.Routing ?? KeyspaceRouting.Initial;

    bool IShardRules.RecordsEvents => term.ValueWatches.CoversEvents(_now);

    bool IShardRules.NeedsWholeValue(string keyspace, ReadOnlySpan<byte> key) =>
        term.ValueWatches.Covers(keyspace, key, _now) || term.Stores?.Find(keyspace) is not null;

    bool IShardRules.CanLogReferences => term.Options.FormatLevel >= FormatLevels.References && !term.Copy.IsExported;

    bool IShardRules.NeedsFetch(Entry entry) => stores.NeedsFetch(entry, _now);
}
