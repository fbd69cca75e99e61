using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Storage;

namespace Grid.Commands.Transactions;

/// <summary>Names some of a shard's stored keys, in hash order.</summary>
/// <remarks>
/// <para>
/// Another shard fetches a page as if it were a string of the staging keyspace. Its key is <c>"page" [shard] [start u64] [entries]
/// [keyspace] [pattern]</c>, and its value is <c>[is valid u8] [the keyspace's entries] [next start u64] [key]...</c>.
/// </para>
/// <para>
/// A page has the <see cref="Transaction.PageVersion"/> of its call. Its validation proves that no key that matches the pattern has been
/// written since the fetch, and that the changes before it are committed.
/// </para>
/// </remarks>
/// <param name="Shard">The shard.</param>
/// <param name="Start">The lowest hash.</param>
/// <param name="Entries">About how many entries the shard visits.</param>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Pattern">The pattern that the keys match.</param>
internal sealed record KeyPage(int Shard, ulong Start, int Entries, string Keyspace, byte[] Pattern)
{
    /// <summary>The size from which a page gets no more keys.</summary>
    private const int FullBytes = 1 << 20;

    private const int SliceEntries = 4096;
    private const int SliceBytes = 4 << 20;

    private static ReadOnlySpan<byte> Prefix => "page"u8;

    /// <summary>Returns whether a key of a fetch or a part is that of a page.</summary>
    public static bool IsPage(string keyspace, ReadOnlySpan<byte> key) => keyspace == StagingKeyspace.Name && key.StartsWith(Prefix);

    /// <summary>Returns whether a page is current, and makes the answer wait for the commit of the whole log.</summary>
    public static bool Validate(Transaction transaction, ulong version)
    {
        transaction.Scan(StagingKeyspace.Name, out _);
        return version == transaction.PageVersion;
    }

    /// <exception cref="MalformedException">The key is corrupt.</exception>
    public static KeyPage Parse(ReadOnlySpan<byte> key)
    {
        SpanReader reader = new(key);
        reader.Read(Prefix.Length);
        (int shard, ulong start, int entries) = (reader.ReadVarInt(), reader.ReadUInt64(), reader.ReadVarInt());
        return new KeyPage(shard, start, entries, Encoding.UTF8.GetString(reader.ReadBytes()), reader.ReadBytes().ToArray());
    }

    public byte[] ToKey()
    {
        PooledBuffer key = PooledBuffer.Rent(64);
        key.Write(Prefix);
        key.WriteVarInt(Shard);
        key.WriteUInt64(Start);
        key.WriteVarInt(Entries);
        key.WriteText(Keyspace);
        key.WriteBytes(Pattern);
        return Take(key);
    }

    /// <summary>Returns the page's value from this shard's store.</summary>
    public byte[] Read(Transaction transaction)
    {
        Keyspace? stored = transaction.Scan(Keyspace, out long clockMs);
        Sink sink = new(transaction, Pattern, clockMs);
        ulong next = stored is null ? 0 : Start;
        while (stored is not null && sink.Visited < Entries && sink.Keys.Length < FullBytes && sink.IsValid)
        {
            // Expired entries must reach the sink, which counts them as work.
            if ((next = stored.Scan(next, Math.Min(Entries - sink.Visited, SliceEntries), SliceBytes, nowMs: 0, sink)) == 0)
                break;
        }

        PooledBuffer value = PooledBuffer.Rent(32 + sink.Keys.Length);
        value.WriteByte(sink.IsValid ? (byte)1 : (byte)0);
        value.WriteVarLong(stored?.Entries ?? 0);
        value.WriteUInt64(next);
        value.Write(sink.Keys.Span);
        sink.Keys.Release();
        return Take(value);
    }

    private static byte[] Take(PooledBuffer buffer)
    {
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    /// <summary>A shard that answers a fetch can't throw, so the sink only notes that the steps of the call have run out.</summary>
    private sealed class Sink(Transaction transaction, byte[] pattern, long clockMs) : IEntrySink
    {
        public PooledBuffer Keys { get; } = PooledBuffer.Rent(256);

        public int Visited { get; private set; }

        public bool IsValid { get; private set; } = true;

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            Visited++;
            if (!IsValid || entry.IsExpiredAt(clockMs))
                return;
            try
            {
                if (transaction.IsMatch(pattern, key))
                    Keys.WriteBytes(key);
            }
            catch (CommandException limit) when (transaction.Work.Observer is null && limit.IsFatal)
            {
                IsValid = false;
            }
        }
    }
}
