using System.Buffers.Binary;
using System.Buffers.Text;
using Grid.Commands.Hashes;
using Grid.Commands.Keys;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Storage;

namespace Grid.Commands.Scans;

/// <summary>Commands that read a collection or a keyspace in pages.</summary>
internal static class ScanCommands
{
    private const int DefaultCount = 10;

    /// <summary>A collection of up to this many elements is returned in one page regardless of the count, as in Valkey.</summary>
    private const int MaxSinglePage = 128;
    private const int MaxPageElements = 100_000;

    /// <summary>A page ends with the element that reaches this size.</summary>
    private const int MaxPageBytes = 4 << 20;

    public static CommandSpec[] All =>
    [
        new("HSCAN", -3, KeyAccess.Read, static (c, a) => Scan(c, a, EntryType.Hash)),
        new("SSCAN", -3, KeyAccess.Read, static (c, a) => Scan(c, a, EntryType.Set)),
        new("ZSCAN", -3, KeyAccess.Read, static (c, a) => Scan(c, a, EntryType.SortedSet)),
        new("GRID.ITEMS", -4, KeyAccess.Read, Items),
        new("GRID.KEYS", 5, KeyAccess.Scan, Keys) { Keys = (0, 0, 1) },
    ];

    private static void Scan(CommandContext context, CommandArguments arguments, EntryType type)
    {
        if (!Utf8Parser.TryParse(arguments[2], out ulong cursor, out int read) || read != arguments[2].Length)
            throw new CommandException("ERR invalid cursor");
        Entry entry = context.Open(arguments[1]);
        Elements elements = new(context, entry, type);
        (long length, long first, long end, long next) = (elements.End, 0, 0, 0);
        (long count, int pattern, bool withValues) = elements.Items is null ? default : ParseOptions(arguments, type);
        if (elements.Items is { } items)
        {
            long start = elements.Start;
            first = Math.Max(start, ScanCursor.Resume(context.Transaction, entry, items, length, (long)cursor));
            end = elements.EndOfPage(first, length - start <= MaxSinglePage ? length : ScanCursor.Align(first + count) - first);
            next = end < length ? ScanCursor.Save(context.Transaction, entry, items, end) : 0;
        }

        RespWriter reply = context.Reply;
        reply.Array(2);
        reply.Bulk(next);
        (int page, long values) = (reply.BeginAggregate(), 0);
        for (long rank = first; rank < end; rank++)
        {
            if (elements.TryGet(rank, out Element element) && (pattern == 0 || context.Transaction.IsMatch(arguments[pattern], element.Name)))
                values += Write(reply, element, type, withValues);
        }

        reply.EndArray(page, values);
    }

    private static (long Count, int PatternIndex, bool WithValues) ParseOptions(CommandArguments arguments, EntryType type)
    {
        (long count, int pattern, bool withValues) = (DefaultCount, 0, true);
        for (int i = 3; i < arguments.Count; i++)
        {
            if (arguments.IsOption(i, "COUNT"u8))
                count = ParseCount(arguments, ++i);
            else if (arguments.IsOption(i, "MATCH"u8))
                pattern = ++i;
            else if (arguments.Is(i, "NOVALUES"u8))
                withValues = type == EntryType.Hash ? false : throw new CommandException("ERR NOVALUES option can only be used in HSCAN");
            else if (arguments.Is(i, "NOSCORES"u8))
                withValues = type == EntryType.SortedSet ? false : throw new CommandException("ERR NOSCORES option can only be used in ZSCAN");
            else
                throw CommandException.Syntax();
        }

        return (count, pattern, withValues);
    }

    /// <summary>
    /// <c>GRID.ITEMS key hash|set|zset count [after]</c> replies with <c>[more, [elements]]</c>: the fields or members above <c>after</c> in
    /// byte order, each followed by its value or score. <c>more</c> is 1 if others follow the page.
    /// </summary>
    private static void Items(CommandContext context, CommandArguments arguments)
    {
        EntryType type = TypeNames.Parse(arguments[2]);
        if (arguments.Count > 5 || type is not (EntryType.Hash or EntryType.Set or EntryType.SortedSet))
            throw CommandException.Syntax();
        long count = ParseCount(arguments, 3), values = 0;
        Elements elements = new(context, context.Open(arguments[1]), type);
        (long first, long length) = (arguments.Count == 5 ? elements.RankAfter(arguments[4]) : elements.Start, elements.End);

        // The caller continues after the page's last element, so only the last page can be empty.
        for (; first < length && !elements.TryGet(first, out _); first++)
            context.Transaction.Spend(1);
        long end = elements.Items is null ? 0 : elements.EndOfPage(first, count);
        context.Reply.Array(2);
        context.Reply.Integer(end < length);
        int page = context.Reply.BeginAggregate();
        for (long rank = first; rank < end; rank++)
            values += elements.TryGet(rank, out Element element) ? Write(context.Reply, element, type, withValues: true) : 0;
        context.Reply.EndArray(page, values);
    }

    /// <summary>
    /// <c>GRID.KEYS cursor count pattern type</c> replies with <c>[cursor, [keys]]</c> for this shard's stored keys in hash order. A cursor
    /// is 8 little-endian bytes, which are 0 at the start and at the end. An empty type means any. Once the cluster has converted a
    /// keyspace, the number of conversions is a third element.
    /// </summary>
    private static void Keys(CommandContext context, CommandArguments arguments)
    {
        if (arguments[1].Length != sizeof(ulong))
            throw new CommandException("ERR invalid cursor");
        int count = ParseCount(arguments, 2);
        RespWriter reply = context.Reply, page = new(context.Transaction.Scratch.Buffer(), reply.IsResp3);
        KeySink sink = new(context.Transaction, page, arguments[3].ToArray(), arguments[4].IsEmpty ? null : TypeNames.Parse(arguments[4]));
        Keyspace? keyspace = context.Transaction.Scan(context.Keyspace, out long clockMs);
        ulong next = keyspace?.Scan(BinaryPrimitives.ReadUInt64LittleEndian(arguments[1]), count, MaxPageBytes, clockMs, sink) ?? 0;
        Span<byte> cursor = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(cursor, next);
        long conversions = context.Transaction.Conversions;
        reply.Array(conversions == 0 ? 2 : 3);
        reply.Bulk(cursor);
        reply.Array(sink.Count);
        reply.Raw(page.Buffer.Span);
        if (conversions != 0)
            reply.Integer(conversions);
    }

    private static int ParseCount(CommandArguments arguments, int index) =>
        arguments.Integer(index) is >= 1 and var count ? (int)Math.Min(count, MaxPageElements) : throw CommandException.Syntax();

    /// <returns>The number of values written.</returns>
    private static int Write(RespWriter reply, in Element element, EntryType type, bool withValues)
    {
        reply.Bulk(element.Name);
        if (!withValues || type == EntryType.Set)
            return 1;
        if (type == EntryType.Hash)
            reply.Bulk(element.Value);
        else
            WriteScore(reply, element.Score);
        return 2;
    }

    private static void WriteScore(RespWriter reply, double score) =>
        reply.Bulk(NumberText.Format(score, stackalloc byte[NumberText.MaxLength]));

    /// <summary>A field with its value, or a member with its score if it has one.</summary>
    private ref struct Element
    {
        public ReadOnlySpan<byte> Name;
        public ReadOnlySpan<byte> Value;
        public double Score;
    }

    /// <summary>The consecutive items that are the elements of a hash, set or sorted set, in byte order.</summary>
    private readonly struct Elements
    {
        private readonly Scratch _scratch;
        private readonly EntryType _type;
        private readonly Hash _hash;

        public Elements(CommandContext context, Entry entry, EntryType type)
        {
            (_scratch, _type, _hash) = (context.Transaction.Scratch, type, type == EntryType.Hash ? new Hash(context, entry) : default);
            Items = type == EntryType.Hash ? _hash.Items : entry.Find(type);
        }

        public Collection? Items { get; }

        public long Start => _hash.FirstRank;

        /// <summary>A sorted set starts with its member items.</summary>
        public long End => (Items?.Count ?? 0) / (_type == EntryType.SortedSet ? 2 : 1);

        /// <summary>Returns the rank of the first element above a field or member.</summary>
        public long RankAfter(ReadOnlySpan<byte> name)
        {
            if (_type == EntryType.Hash && _hash.Find(name) is var slot)
                return slot.IsStored ? slot.Rank + 1 : slot.Rank;
            if (_type == EntryType.SortedSet)
                name = SortedSetLayout.MemberKey(_scratch.Key(SortedSetLayout.MemberPrefixBytes + name.Length), name);
            return Items is null ? 0 : Items.Find(name, out long rank) ? rank + 1 : rank;
        }

        /// <summary>Returns the rank after a page of an existing collection.</summary>
        public long EndOfPage(long first, long count)
        {
            long last = Math.Max(first, Math.Min(End, first + count));
            if (Items!.IsPacked)
                return last;
            long end = first;
            for (long bytes = 0; end < last && bytes < MaxPageBytes; end++)
                bytes += _type == EntryType.SortedSet ? Items.MemberAt(end, out _).Length + sizeof(double) : Items[end].PackedLength;
            return end;
        }

        /// <returns>False if the element is an expired field.</returns>
        public bool TryGet(long rank, out Element element)
        {
            element = default;
            if (_type == EntryType.SortedSet)
            {
                element.Name = Items!.MemberAt(rank, out element.Score);
                return true;
            }

            Item item = _type == EntryType.Hash ? _hash.At(rank) : Items![rank];
            element.Name = item.Key;
            element.Value = item.Value;
            return !_hash.HasExpiredAt(rank);
        }
    }

    private sealed class KeySink(Transaction transaction, RespWriter page, byte[] pattern, EntryType? type) : IEntrySink
    {
        public int Count { get; private set; }

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            if ((type is not null && entry.Type.Visible() != type) || !transaction.IsMatch(pattern, key))
                return;
            page.Bulk(key);
            Count++;
        }
    }
}
