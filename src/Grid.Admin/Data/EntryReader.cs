using System.Globalization;
using System.Text;
using Grid.Client;

namespace Grid.Admin.Data;

/// <summary>Reads the entry that a request names, and a page of its elements.</summary>
internal sealed class EntryReader(IKeyspace keyspace, DataRequest request, CancellationToken token)
{
    private const int MaxStringBytes = 256 << 10;

    /// <summary>The number of groups, consumers, or fields of a stream entry that a response lists.</summary>
    private const int MaxListed = 100;

    private readonly EntryCommands _entry = new(keyspace, request.RequiredKey, token);

    private byte[] Key => _entry.Key;

    /// <exception cref="KeyNotFoundException">The entry does not exist.</exception>
    public async Task<ShownEntry> ReadAsync()
    {
        try
        {
            GridEntry<byte[]> entry = await keyspace.GetEntryAsync(Key, cancellationToken: token);
            return entry.Found
                ? new("string", Text(entry.Version), entry.ExpiresAt, entry.Value!.Length, ShownBytes.Of(entry.Value, MaxStringBytes), [], null)
                : throw new KeyNotFoundException();
        }
        catch (GridWrongTypeException)
        {
            return await ReadCollectionAsync();
        }
    }

    /// <summary>Returns the consumers of the group that the request's item names.</summary>
    public async Task<Listed<ShownConsumer>> ReadConsumersAsync() => List(
        await _entry.ReadAsync("XINFO", "CONSUMERS", Key, request.Item ?? throw new FormatException("the group is missing")),
        static consumer => new ShownConsumer(NameOf(consumer.Field("name")), consumer.Field("pending").Number, consumer.Field("idle").Number));

    private static string Text<T>(T number)
        where T : IFormattable => number.ToString(null, CultureInfo.InvariantCulture);

    private static string NameOf(Reply name) => ShownBytes.Of(name.Bytes).Text;

    private static Listed<T> List<T>(Reply all, Func<Reply, T> read) => new([.. all.Items.Take(MaxListed).Select(read)], all.Items.Length);

    private static ShownItem Item(Reply name, Reply value) => new(name.Bytes, NameOf(name), ShownBytes.Of(value.Bytes));

    private static ShownGroup Group(Reply group) => new(
        group.Field("name").Bytes,
        NameOf(group.Field("name")),
        group.Field("consumers").Number,
        group.Field("pending").Number,
        group.Field("last-delivered-id").Text,
        group.Field("lag") is { IsNull: false } lag ? lag.Number : null);

    /// <summary>Converts a stream entry. Its value is its fields, one on each line.</summary>
    private static ShownItem StreamItem(Reply entry)
    {
        Reply[][] pairs = [.. entry.Items[1].Items.Chunk(2)];
        int maxBytes = Math.Max(ShownBytes.MaxPreviewBytes, ShownBytes.MaxEditableBytes / Math.Max(1, pairs.Length));
        ShownField[] fields =
        [
            .. pairs.Take(MaxListed).Select(pair =>
                new ShownField(ShownBytes.Of(pair[0].Bytes, maxBytes).Text, ShownBytes.Of(pair[1].Bytes, maxBytes))),
        ];
        ShownBytes lines = ShownBytes.Of(Encoding.UTF8.GetBytes(string.Concat(fields.Select(static field => $"{field.Name}: {field.Value.Text}\n"))));
        return new(entry.Items[0].Bytes, entry.Items[0].Text, lines with { IsEditable = false }) { Fields = fields, FieldCount = pairs.Length };
    }

    private async Task<ShownEntry> ReadCollectionAsync()
    {
        // The version is read first, so that a change based on older contents fails.
        ulong version = await _entry.VersionAsync();
        string type = await _entry.TypeAsync();
        (List<ShownItem> items, string? next) = await ReadPageAsync(type, request.PageSize);
        DateTimeOffset? expiresAt = (await keyspace.GetExpiryAsync(Key, cancellationToken: token)).ExpiresAt;
        return new ShownEntry(type, Text(version), expiresAt, await _entry.MeasureAsync(), null, items, next)
        {
            Length = await _entry.CountAsync(type),
            Groups = type == "stream" ? List(await _entry.ReadAsync("XINFO", "GROUPS", Key), Group) : null,
        };
    }

    private async Task<(List<ShownItem> Items, string? Next)> ReadPageAsync(string type, int size)
    {
        try
        {
            return await (type switch
            {
                "hash" or "set" => ReadInByteOrderAsync(type, size),
                "stream" => ReadStreamAsync(size),
                _ => ReadByRankAsync(type, size),
            });
        }
        catch (GridCommandException tooLarge) when (tooLarge.Code == "LIMIT" && size > 1)
        {
            return await ReadPageAsync(type, size / 2);
        }
    }

    /// <summary>Reads a hash or set. The cursor is the last field or member of the previous page.</summary>
    private async Task<(List<ShownItem>, string?)> ReadInByteOrderAsync(string type, int size)
    {
        // UTF-8 has no byte 0xFF, so no text lies between this bound and the start.
        object[] after = request.Cursor is { } cursor ? [Convert.FromBase64String(cursor)]
            : Encoding.UTF8.GetBytes(request.Start ?? "") is [.. var head, > 0 and var last] ? [(byte[])[.. head, (byte)(last - 1), 0xFF]]
            : [];
        Reply page = await _entry.ReadAsync(["GRID.ITEMS", Key, type, size, .. after]);
        Reply[] elements = page.Items[1].Items;
        List<ShownItem> items = type == "hash"
            ? [.. elements.Chunk(2).Select(static pair => Item(pair[0], pair[1]))]
            : [.. elements.Select(static member => new ShownItem(member.Bytes, NameOf(member), null) { Member = ShownBytes.Of(member.Bytes) })];
        return (items, page.Items[0].Number == 0 ? null : Convert.ToBase64String(items[^1].Item));
    }

    private async Task<(List<ShownItem>, string?)> ReadStreamAsync(int size)
    {
        (string command, string first, string last) = request.Descending ? ("XREVRANGE", "+", "-") : ("XRANGE", "-", "+");
        string from = request.Cursor ?? (string.IsNullOrEmpty(request.Start) ? first : request.Start);
        List<ShownItem> items = [.. (await _entry.ReadAsync(command, Key, from, last, "COUNT", size)).Items.Select(StreamItem)];
        string? next = items.Count == size ? $"({items[^1].Name}" : null;
        return (items, next is not null && (await _entry.ReadAsync(command, Key, next, last, "COUNT", 1)).Items.Length > 0 ? next : null);
    }

    /// <summary>Reads a list or sorted set. The cursor is a rank.</summary>
    private async Task<(List<ShownItem>, string?)> ReadByRankAsync(string type, int size)
    {
        long first = await FindRankAsync(type), last = first + size - 1;
        List<ShownItem> items = type == "list"
            ? [.. (await _entry.ReadAsync("LRANGE", Key, first, last)).Items.Select((value, offset) => ListItem(Text(first + offset), value))]
            : [.. (await _entry.ReadAsync(request.Descending ? "ZREVRANGE" : "ZRANGE", Key, first, last, "WITHSCORES")).Items
                .Chunk(2).Select(static pair => Item(pair[0], pair[1]))];
        return (items, last + 1 < await _entry.CountAsync(type) ? Text(last + 1) : null);

        static ShownItem ListItem(string index, Reply value) => new(Encoding.UTF8.GetBytes(index), index, ShownBytes.Of(value.Bytes));
    }

    private async Task<long> FindRankAsync(string type)
    {
        if (request.Cursor is null && string.IsNullOrEmpty(request.Start))
            return 0;
        if (request.Cursor is null && type == "zset")
        {
            Reply rank = await _entry.ReadAsync(request.Descending ? "ZREVRANK" : "ZRANK", Key, request.Start!);
            return rank.IsNull ? throw new FormatException("the sorted set has no such member") : rank.Number;
        }

        return uint.TryParse(request.Cursor ?? request.Start, NumberStyles.None, CultureInfo.InvariantCulture, out uint index)
            ? index
            : throw new FormatException("an index must be a whole number, 0 or greater");
    }
}
