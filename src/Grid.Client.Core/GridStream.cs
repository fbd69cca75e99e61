using System.Runtime.CompilerServices;
using Grid.Client.Commands;
using Grid.Client.Serialization;

namespace Grid.Client;

/// <summary>An append-only log under one key. Each entry has an increasing ID and a value.</summary>
/// <remarks>
/// See <see cref="GridCollection"/> for the guarantees. A value is stored as one field named <c>value</c>. To read or write entries with other
/// fields, as Redis clients do, use <c>KeyValuePair&lt;string, string&gt;[]</c> as <typeparamref name="T"/>.
/// </remarks>
/// <typeparam name="T">The type of the values, each less than 32 MiB when serialized.</typeparam>
public sealed class GridStream<T> : GridCollection
{
    internal GridStream(CommandChannel channel, GridKey key)
        : base(channel, key)
    {
        Values = StreamEntries<T>.FormOn(channel);
    }

    internal Form<T>? Values { get; }

    private protected override ReadOnlySpan<byte> CountCommand => "XLEN"u8;

    /// <summary>Appends an entry, and creates the stream if necessary.</summary>
    /// <param name="value">The value.</param>
    /// <param name="append">The entry's ID, and how to trim the stream in the same step.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The ID of the entry.</returns>
    /// <exception cref="GridCommandException">The given ID is not greater than all earlier ones.</exception>
    public ValueTask<StreamEntryId> AppendAsync(
        T value, StreamAppendOptions append = default, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        if (append is { MaxLength: not null, MinId: not null })
            throw new ArgumentException("StreamAppendOptions.MaxLength and MinId are mutually exclusive.", nameof(append));
        CommandBuilder command = Command("XADD"u8);
        if (append.MaxLength is { } maxLength)
            command.Add("MAXLEN"u8).AddCount(maxLength);
        if (append.MinId is { } minId)
            command.Add("MINID"u8).AddId(minId);
        command.AddId(append.Id, "*"u8);
        return Grow(StreamEntries<T>.AddFields(command, Values, value), StreamReplies.Id, options, cancellationToken);
    }

    /// <summary>Reads a range of entries.</summary>
    /// <param name="first">The lowest ID, or null for no bound.</param>
    /// <param name="last">The highest ID, inclusive, or null for no bound.</param>
    /// <param name="count">The maximum number of entries, at least 1. A reply can have at most 64 MiB.</param>
    /// <param name="descending">Whether to start with the newest entry.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridStreamEntry<T>[]> RangeAsync(
        StreamEntryId? first = null,
        StreamEntryId? last = null,
        int count = int.MaxValue,
        bool descending = false,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        CommandBuilder command = descending
            ? Command("XREVRANGE"u8).AddId(last, "+"u8).AddId(first, "-"u8)
            : Command("XRANGE"u8).AddId(first, "-"u8).AddId(last, "+"u8);
        return Read(command.AddMaxCount(count), StreamEntries<T>.Range, Values, options, cancellationToken);
    }

    /// <summary>Reads the entries after an ID. Pass the ID of the last entry that you have read.</summary>
    /// <param name="after">The ID after which to start. The default value is the start of the stream.</param>
    /// <param name="count">The maximum number of entries, at least 1. A reply can have at most 64 MiB.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridStreamEntry<T>[]> ReadAsync(
        StreamEntryId after, int count = 100, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(ReadCommand(after, count), StreamEntries<T>.OfOneStream, Values, options, cancellationToken);

    /// <summary>
    /// Reads the entries after an ID, and waits for one if there are none. To read only new entries, start at
    /// <see cref="GridStreamInfo.LastId"/>.
    /// </summary>
    /// <param name="after">The ID after which to start. The default value is the start of the stream.</param>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="count">The maximum number of entries, at least 1. A reply can have at most 64 MiB.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The entries, or an empty array if the timeout elapsed.</returns>
    public ValueTask<GridStreamEntry<T>[]> WaitAndReadAsync(
        StreamEntryId after,
        TimeSpan timeout,
        int count = 100,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        StreamEntries<T>.WaitAsync(this, null, timeout, ReadCommand(after, count), options, cancellationToken);

    /// <summary>Enumerates the entries page by page, until it reaches the end of the stream.</summary>
    /// <param name="after">The ID after which to start. The default value is the start of the stream.</param>
    /// <param name="pageSize">The maximum number of entries in a page, from 1 to 100,000. A page can have at most 64 MiB.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public IAsyncEnumerable<GridStreamEntry<T>> ScanAsync(
        StreamEntryId after = default,
        int pageSize = ScanOptions.PageEntriesDefault,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        CollectionScan.CheckPageSize(pageSize);
        return Scan(cancellationToken);

        async IAsyncEnumerable<GridStreamEntry<T>> Scan([EnumeratorCancellation] CancellationToken token)
        {
            for (StreamEntryId position = after; ;)
            {
                GridStreamEntry<T>[] page = await ReadAsync(position, pageSize, options, token).ConfigureAwait(false);
                foreach (GridStreamEntry<T> entry in page)
                    yield return entry;
                if (page.Length < pageSize)
                    yield break;
                position = page[^1].Id;
            }
        }
    }

    /// <summary>Removes entries.</summary>
    /// <param name="ids">The IDs.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of entries that existed.</returns>
    public ValueTask<long> RemoveManyAsync(
        ReadOnlySpan<StreamEntryId> ids, CallOptions options = default, CancellationToken cancellationToken = default) =>
        ids.IsEmpty ? new(0) : Write(Command("XDEL"u8).AddIds(ids), Replies.Integer, null, options, cancellationToken);

    /// <summary>Removes the oldest entries beyond a length, even if they are pending in a group.</summary>
    /// <param name="maxLength">The number of entries to keep.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of removed entries.</returns>
    public ValueTask<long> TrimAsync(long maxLength, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("XTRIM"u8).Add("MAXLEN"u8).AddCount(maxLength), Replies.Integer, null, options, cancellationToken);

    /// <summary>Removes the entries before an ID, even if they are pending in a group.</summary>
    /// <param name="minId">The lowest ID to keep.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of removed entries.</returns>
    public ValueTask<long> TrimBeforeAsync(
        StreamEntryId minId, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("XTRIM"u8).Add("MINID"u8).AddId(minId), Replies.Integer, null, options, cancellationToken);

    /// <summary>Describes the stream.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridStreamInfo> GetInfoAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(CommandBuilder.Start("XINFO"u8).Add("STREAM"u8).Add(Key.Span), StreamReplies.Info, null, options, cancellationToken);

    /// <summary>Describes the stream's consumer groups.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridConsumerGroupInfo[]> GetGroupsAsync(
        CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(CommandBuilder.Start("XINFO"u8).Add("GROUPS"u8).Add(Key.Span), StreamReplies.Groups, null, options, cancellationToken);

    /// <summary>
    /// Returns a consumer group of this stream. This method sends no request; see <see cref="GridConsumerGroup{T}.CreateAsync"/>.
    /// </summary>
    /// <param name="name">The name of the group, which must not be empty.</param>
    public GridConsumerGroup<T> GetGroup(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return new GridConsumerGroup<T>(this, name);
    }

    private CommandBuilder ReadCommand(StreamEntryId after, int count) =>
        CommandBuilder.Start("XREAD"u8).AddMaxCount(count).Add("STREAMS"u8).Add(Key.Span).AddId(after);
}
