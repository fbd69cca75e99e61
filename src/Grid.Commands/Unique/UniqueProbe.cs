using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Queries;
using Grid.Storage;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Unique;

/// <summary>A stored entry that has a value of a unique index. It may have expired.</summary>
internal readonly record struct ValueHolder(byte[] Key, ulong Version);

/// <summary>Asks one shard which of its entries have a value of a unique index.</summary>
/// <remarks>
/// <para>
/// The probe is a key of the staging keyspace: <c>"unique-value" [shard] [index ID] [keyspace] [index name] [value]</c>. A call that gives
/// the value to an entry of the shard also writes that key, so the usual locks and versions order it with every call that probes.
/// </para>
/// <para>
/// A fetch of the key returns the answer instead of what is stored: <c>[is ready u8]</c> and <c>[key] [version u64]</c> for each holder.
/// </para>
/// </remarks>
/// <param name="Shard">The shard.</param>
/// <param name="IndexId">The index's <see cref="Uniqueness.Id"/>.</param>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="IndexName">The index's name.</param>
/// <param name="Value">The ordered keys of the columns.</param>
internal sealed record UniqueProbe(int Shard, long IndexId, string Keyspace, string IndexName, byte[] Value)
{
    /// <summary>An answer with this many holders can lack others. Only duplicates from before the index can be so many.</summary>
    public const int MaxHolders = 16;

    /// <summary>A keyspace with at most this many entries in the shard is scanned while its index is not built.</summary>
    private const int MaxScannedEntries = 256;

    /// <summary>The version of an assumed answer.</summary>
    private const ulong AssumedVersion = ulong.MaxValue;

    private static readonly byte[] NoHolders = [1];

    private static ReadOnlySpan<byte> Prefix => "unique-value"u8;

    /// <summary>Returns whether a key of a fetch or a part is that of a probe.</summary>
    public static bool IsProbe(string keyspace, ReadOnlySpan<byte> key) => keyspace == StagingKeyspace.Name && key.StartsWith(Prefix);

    /// <summary>Returns the version of the answer to a fetch.</summary>
    public static ulong IssueVersion(Transaction transaction, Entry probe) =>
        InEpoch(transaction, probe.Exists ? probe.Version : transaction.AbsentKeys.Fetch(probe.Keyspace, probe.Key, probe.Hash));

    /// <summary>Gives a probe of another shard the answer that no entry has the value, in place of a fetch.</summary>
    public static void AssumeFree(RemoteEntry probe) => probe.AcceptLocal(AssumedVersion, expiry: 0, NoHolders);

    /// <summary>
    /// Returns whether no entry has taken the value since a fetch, or whether none has it if the call has assumed that. It makes the answer
    /// wait for the commit of the whole log.
    /// </summary>
    /// <remarks>A write that frees the value leaves the probe unchanged, so the fetch may have seen one that is not committed.</remarks>
    public static bool Validate(Transaction transaction, Entry probe, ulong version)
    {
        transaction.Scan(StagingKeyspace.Name, out _);
        if (version == AssumedVersion)
            return Parse(probe.Key).FindHolders(transaction) is [];
        ulong current = probe.Exists ? probe.Version : transaction.AbsentKeys.VersionOf(probe.Keyspace, probe.Key, probe.Hash);
        return InEpoch(transaction, current) == version;
    }

    /// <exception cref="MalformedException">The key is corrupt.</exception>
    public static UniqueProbe Parse(ReadOnlySpan<byte> key)
    {
        SpanReader reader = new(key[Prefix.Length..]);
        int shard = reader.ReadVarInt();
        long indexId = reader.ReadVarLong();
        string keyspace = Encoding.UTF8.GetString(reader.ReadBytes());
        string indexName = Encoding.UTF8.GetString(reader.ReadBytes());
        return new UniqueProbe(shard, indexId, keyspace, indexName, reader.ReadBytes().ToArray());
    }

    /// <summary>Decodes an answer. Returns null if the shard has not built the index, or if the answer has yet to be fetched.</summary>
    public static List<ValueHolder>? ReadAnswer(ReadOnlySpan<byte> answer)
    {
        if (answer is not [1, ..])
            return null;
        List<ValueHolder> holders = [];
        for (SpanReader reader = new(answer[1..]); reader.Remaining > 0;)
            holders.Add(new ValueHolder(reader.ReadBytes().ToArray(), reader.ReadUInt64()));
        return holders;
    }

    /// <summary>Returns a shard's index for a definition, or null if it is not built.</summary>
    public static SecondaryIndex? FindBuilt(Keyspace stored, IndexDefinition definition) =>
        Array.Find(stored.Indexes, index => index.IsReady && index.Definition.Equals(definition));

    public byte[] ToKey() => QueryParts.Encode(key =>
    {
        key.Write(Prefix);
        key.WriteVarInt(Shard);
        key.WriteVarLong(IndexId);
        key.WriteText(Keyspace);
        key.WriteText(IndexName);
        key.WriteBytes(Value);
    });

    /// <summary>Returns the encoded answer from this shard's store.</summary>
    public byte[] Answer(Transaction transaction) => QueryParts.Encode(answer =>
    {
        List<ValueHolder>? holders = FindHolders(transaction);
        answer.WriteByte(holders is null ? (byte)0 : (byte)1);
        foreach ((byte[] key, ulong version) in holders ?? [])
        {
            answer.WriteBytes(key);
            answer.WriteUInt64(version);
        }
    });

    /// <summary>Returns the holders in this shard's store, or null if the index is not built or the silo does not know it.</summary>
    public List<ValueHolder>? FindHolders(Transaction transaction)
    {
        if (transaction.Store.Find(Keyspace) is not { Entries: > 0 } stored)
            return [];
        if (transaction.UniqueIndexes?.Find(Keyspace, IndexName, IndexId) is not { } definition)
            return null;
        if (FindBuilt(stored, definition) is { } index)
            return Search(stored, index);
        if (stored.Entries > MaxScannedEntries)
            return null;
        HolderSink sink = new(transaction, transaction.ReaderOf(definition), Value);
        ulong cursor = 0;
        do
            cursor = stored.Scan(cursor, MaxScannedEntries, int.MaxValue, nowMs: 0, sink);
        while (cursor != 0);
        return sink.Holders;
    }

    /// <summary>A new primary can lack the write that freed a value, so a version is valid only in its epoch.</summary>
    private static ulong InEpoch(Transaction transaction, ulong version) => version ^ ((ulong)transaction.Epoch * 0x9E3779B97F4A7C15);

    private List<ValueHolder> Search(Keyspace stored, SecondaryIndex index)
    {
        List<ValueHolder> holders = [];
        for (long rank = index.RankOf(Value); rank < index.Count && holders.Count < MaxHolders; rank++)
        {
            Item item = index.Read().At(rank);
            if (!item.Key.StartsWith(Value))
                break;
            stored.Lookup(item.Value, KeyHash.Compute(item.Value), nowMs: 0, out EntryView entry);
            holders.Add(new ValueHolder(item.Value.ToArray(), entry.Version));
        }

        return holders;
    }

    private sealed class HolderSink(Transaction transaction, UniqueValueReader reader, byte[] value) : IEntrySink
    {
        public List<ValueHolder> Holders { get; } = [];

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            bool hasValue = reader.Read(key, entry, transaction.ScannedCollection) == UniqueValueKind.Value;
            if (hasValue && reader.Value.SequenceEqual(value) && Holders.Count < MaxHolders)
                Holders.Add(new ValueHolder(key.ToArray(), entry.Version));
        }
    }
}
