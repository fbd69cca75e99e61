using Grid.Commands.Transactions;
using Grid.Formats.Queries;
using Grid.Storage;

namespace Grid.Commands.Unique;

/// <summary>Checks the net changes of one evaluation against the unique indexes. See src/docs/internals/queries.md.</summary>
/// <remarks>The check only reads and writes keys of the call's transaction, so it is validated and committed with the call.</remarks>
internal sealed class UniqueCheck(CommandContext context)
{
    public const int MaxValueBytes = 4096;

    /// <summary>A written probe only has to change its version. Its expiry changes that again, which at most restarts a call.</summary>
    private const int ProbeLifetimeMs = 1000;

    private readonly Transaction _transaction = context.Transaction;

    /// <summary>The values that entries get and did not have before.</summary>
    private readonly List<NewValue> _newValues = [];

    private bool _assumesFree;

    private bool IsVoid => _transaction.IsVoid;

    /// <summary>Checks a call whose commands have run, unless it changes no keyspace with a unique index.</summary>
    /// <exception cref="CommandException">The call must fail, or run again later.</exception>
    public static void Run(CommandContext context, UniqueIndexes indexes)
    {
        bool isTrusted = context.Transaction.IsReplay && !context.Transaction.Fence.IsMerging;
        if (isTrusted || context.Transaction.IsVoid)
            return;
        if (context.Transaction.FindEntries(indexes, IsConstrained) is { } changed)
            new UniqueCheck(context).Check(changed, indexes);
    }

    private static bool IsConstrained(Entry entry, UniqueIndexes indexes) =>
        entry.IsChanged && !entry.HasOnlyNewExpiry && indexes.Of(entry.Keyspace).Length > 0 && entry.Exists;

    private static CommandException Violation(NewValue value) =>
        new(UniqueIndexes.Violation(value.Entry.Keyspace, CommandException.Quote(value.Entry.Key), value.Index.Name));

    /// <summary>Each step fetches what it needs for all values in one round.</summary>
    private void Check(List<Entry> changed, UniqueIndexes indexes)
    {
        foreach (Entry entry in changed)
        {
            foreach (IndexDefinition index in indexes.Of(entry.Keyspace))
                AddIfNew(entry, index);
        }

        if (IsVoid)
            return;
        RejectRepeatedValues();
        _assumesFree = _transaction.MayAssumeFreeValues && _newValues.TrueForAll(IsFreeInOwnShard);
        _newValues.ForEach(RejectIfHeld);
        if (IsVoid)
            return;
        foreach (NewValue value in _newValues)
        {
            Entry probe = _transaction.OpenProbe(ProbeOf(value, ShardOf(value.Entry)), _assumesFree);
            probe.SetString([]);
            probe.SetExpiry(_transaction.NowMs + ProbeLifetimeMs);
        }
    }

    private void AddIfNew(Entry entry, IndexDefinition index)
    {
        UniqueValueReader reader = _transaction.ReaderOf(index);
        UniqueValueKind kind = reader.Read(entry);
        if (kind == UniqueValueKind.Unreadable && !IsVoid)
        {
            string key = CommandException.Quote(entry.Key);
            throw new CommandException(
                $"ERR the unique index '{index.Name}' of keyspace '{entry.Keyspace}' cannot read key '{key}'. " +
                "Write JSON, or a hash without expiring fields, from which the index can compute its members");
        }

        if (kind != UniqueValueKind.Value)
            return;
        NewValue value = new(entry, index, reader.Value.ToArray());
        if (!HadValue(value))
            _newValues.Add(value);
    }

    /// <summary>Returns whether the stored entry has the value too. Such a write needs no other shard.</summary>
    private bool HadValue(NewValue value)
    {
        Entry entry = value.Entry;
        ulong version = entry.Version;
        if (entry.Shard != Entry.ThisShard)
        {
            return value.Bytes.Length <= MaxValueBytes
                && HoldersOf(value, entry.Shard).Exists(holder => holder.Version == version && entry.Key.SequenceEqual(holder.Key));
        }

        if (entry.StoredState != EntryState.Live)
            return false;
        _transaction.Store.Find(entry.Keyspace)!.Lookup(entry.Key, entry.Hash, nowMs: 0, out EntryView stored);
        UniqueValueReader reader = _transaction.ReaderOf(value.Index);
        return reader.Read(entry.Key, stored, _transaction.ScannedCollection) == UniqueValueKind.Value
            && reader.Value.SequenceEqual(value.Bytes);
    }

    /// <summary>Rejects a value that the call gives to two entries, which no shard's index has yet.</summary>
    private void RejectRepeatedValues()
    {
        HashSet<byte[]> seen = new(ByteOrder.Instance);
        foreach (NewValue value in _newValues)
        {
            if (value.Bytes.Length > MaxValueBytes)
                throw CommandException.Limit($"a value of the unique index '{value.Index.Name}' can have at most {MaxValueBytes} bytes");
            if (!seen.Add(ProbeOf(value, shard: 0).ToKey()))
                throw Violation(value);
        }
    }

    private bool IsFreeInOwnShard(NewValue value) => ProbeOf(value, ShardOf(value.Entry)).FindHolders(_transaction) is [];

    /// <summary>Reads each holder as the call leaves it, because it may have expired or may get another value in this call.</summary>
    private void RejectIfHeld(NewValue value)
    {
        ShardRange shards = _transaction.ShardsOf(value.Entry.Keyspace);
        UniqueValueReader reader = _transaction.ReaderOf(value.Index);
        for (int shard = shards.First; shard < shards.First + shards.Count; shard++)
        {
            List<ValueHolder> holders = HoldersOf(value, shard);
            bool isHeld = holders.Count == UniqueProbe.MaxHolders;
            foreach (ValueHolder holder in holders)
            {
                Entry other = _transaction.Open(value.Entry.Keyspace, holder.Key);
                UniqueValueKind kind = other == value.Entry ? UniqueValueKind.None : reader.Read(other);
                isHeld |= kind == UniqueValueKind.Unreadable || (kind == UniqueValueKind.Value && reader.Value.SequenceEqual(value.Bytes));
            }

            if (isHeld && !IsVoid)
                throw Violation(value);
        }
    }

    /// <summary>Returns the holders of a value in one shard. A void evaluation guesses that there are none.</summary>
    private List<ValueHolder> HoldersOf(NewValue value, int shard)
    {
        UniqueProbe probe = ProbeOf(value, shard);
        Entry entry = _transaction.OpenProbe(probe, _assumesFree);
        _transaction.Spend(1);
        List<ValueHolder>? holders = null;
        if (entry.Shard == Entry.ThisShard)
            holders = probe.FindHolders(_transaction);
        else if (entry.TryGetString(out ReadOnlySpan<byte> answer))
            holders = UniqueProbe.ReadAnswer(answer);
        if (holders is not null || IsVoid)
            return holders ?? [];
        throw context.AwaitRetry($"Shard {shard} is building the unique index '{probe.IndexName}' of keyspace '{probe.Keyspace}'");
    }

    private int ShardOf(Entry entry) => entry.Shard == Entry.ThisShard ? _transaction.ShardsOf(entry.Keyspace).Own : entry.Shard;

    private static UniqueProbe ProbeOf(NewValue value, int shard) =>
        new(shard, value.Index.Unique!.Id, value.Entry.Keyspace, value.Index.Name, value.Bytes);

    private sealed record NewValue(Entry Entry, IndexDefinition Index, byte[] Bytes);
}
