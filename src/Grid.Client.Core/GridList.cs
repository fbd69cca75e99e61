using System.Runtime.CompilerServices;
using Grid.Client.Commands;
using Grid.Client.Serialization;
using Grid.Formats.Commands;

namespace Grid.Client;

/// <summary>Specifies an end of a list.</summary>
public enum ListEnd
{
    /// <summary>The end with index 0.</summary>
    First = 0,

    /// <summary>The end with the highest index.</summary>
    Last = 1,
}

/// <summary>A sequence of elements under one key. With the default ends, pushing and popping make it a first-in, first-out queue.</summary>
/// <remarks>
/// <para>
/// See <see cref="GridCollection"/> for the guarantees. Indexes start at 0, and negative indexes count from the end: -1 is the last element.
/// </para>
/// <para>A search for an element compares bytes, so some types need a <see cref="KeyspaceOptions.MemberEncoding"/>.</para>
/// <para>
/// Cancellation never loses an element: a pop that has run returns what it removed. If the reply does not arrive in time, the pop throws
/// <see cref="GridIndeterminateException"/>, and the client puts any removed elements back when the shard responds again. A wait that
/// times out in that state returns no element instead of throwing.
/// </para>
/// </remarks>
/// <typeparam name="T">The type of the elements, each at most 32 MiB when serialized.</typeparam>
public sealed class GridList<T> : GridCollection
{
    private const string PopLine = "list";

    private static readonly ReplyParser<GridValue<KeyValuePair<GridKey, T>>> KeyAndElement =
        new(static (ref reply, form) => ReadKeyAndElement(ref reply, form, isQualified: false));

    private static readonly ReplyParser<GridValue<KeyValuePair<GridKey, T>>> QualifiedKeyAndElement =
        new(static (ref reply, form) => ReadKeyAndElement(ref reply, form, isQualified: true));

    private readonly Form<T> _elements;
    private readonly KeyEncoding? _encoding;

    internal GridList(CommandChannel channel, GridKey key)
        : base(channel, key)
    {
        _elements = channel.FormOf<T>();
        _encoding = channel.MemberEncoding;
    }

    private protected override ReadOnlySpan<byte> CountCommand => "LLEN"u8;

    private Form<T> Searched => field ??= Channel.SearchFormOf<T>(_encoding);

    /// <summary>The form of the elements that are read or replaced.</summary>
    private Form<T> Stored => Channel.Track(_elements, Key.Bytes, field: null);

    private Form<T> Inserted => Channel.Track(_elements, Key.Bytes, field: null, isInsertion: true);

    /// <summary>Adds an element at an end.</summary>
    /// <param name="element">The element.</param>
    /// <param name="end">The end of the list.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new length.</returns>
    public ValueTask<long> PushAsync(
        T element, ListEnd end = ListEnd.Last, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Grow(Command(At(end, "LPUSH"u8, "RPUSH"u8)).AddElement(Inserted, element), Replies.Integer, options, cancellationToken);

    /// <summary>
    /// Adds elements at an end, one after the other. At <see cref="ListEnd.First"/>, they therefore appear in reverse order.
    /// </summary>
    /// <param name="elements">The elements.</param>
    /// <param name="end">The end of the list.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new length.</returns>
    public ValueTask<long> PushManyAsync(
        ReadOnlySpan<T> elements, ListEnd end = ListEnd.Last, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        if (elements.IsEmpty)
            return CountAsync(options, cancellationToken);
        CommandBuilder command = Command(At(end, "LPUSH"u8, "RPUSH"u8));
        foreach (T element in elements)
            command.AddElement(Inserted, element);
        return Grow(command, Replies.Integer, options, cancellationToken);
    }

    /// <summary>Adds an element at an end, unless the list does not exist.</summary>
    /// <param name="element">The element.</param>
    /// <param name="end">The end of the list.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The new length, or 0 if the list does not exist.</returns>
    public ValueTask<long> PushIfExistsAsync(
        T element, ListEnd end = ListEnd.Last, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command(At(end, "LPUSHX"u8, "RPUSHX"u8)).AddElement(Inserted, element), Replies.Integer, null, options, cancellationToken);

    /// <summary>Removes and returns the element at an end.</summary>
    /// <param name="end">The end of the list.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The element, unless the list is empty.</returns>
    public ValueTask<GridValue<T>> PopAsync(
        ListEnd end = ListEnd.First, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Take(PopCommand(end), ValueReplies<T>.Optional, Stored, options, cancellationToken);

    /// <summary>Removes and returns elements at an end.</summary>
    /// <param name="count">The maximum number of elements.</param>
    /// <param name="end">The end of the list.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The elements in the order of their removal.</returns>
    public ValueTask<T[]> PopManyAsync(
        int count, ListEnd end = ListEnd.First, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Take(PopCommand(end).AddCount(count), ValueReplies<T>.Many, Stored, options, cancellationToken);

    /// <summary>Removes and returns the element at an end, and waits for one if the list is empty.</summary>
    /// <remarks>The callers of one client are served in order of arrival. The wait continues through outages.</remarks>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="end">The end of the list.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The element, unless the timeout elapsed.</returns>
    public ValueTask<GridValue<T>> WaitAndPopAsync(
        TimeSpan timeout, ListEnd end = ListEnd.First, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Wait(PopLine, timeout, PopCommand(end), ValueReplies<T>.Optional, Stored, options, cancellationToken);

    /// <summary>
    /// Removes and returns an element of the first list that is not empty, starting with this one, and waits if all are empty.
    /// </summary>
    /// <param name="others">The further lists in order of priority. They can be in any keyspaces.</param>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="end">The end of the list.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The key of the list and the element, unless the timeout elapsed.</returns>
    public ValueTask<GridValue<KeyValuePair<GridKey, T>>> WaitAndPopAnyAsync(
        ReadOnlySpan<GridList<T>> others,
        TimeSpan timeout,
        ListEnd end = ListEnd.First,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        GridList<T>[] lists = [.. others];
        CommandBuilder command = AddKeys(CommandBuilder.Start("LMPOP"u8).Add(1 + lists.Length), lists, areWritten: true).Add(NameOf(end));
        bool isQualified = Array.Exists(lists, list => list.KeyspaceName != KeyspaceName);
        KeyWait wait = KeyWait.For([Key.Bytes, .. lists.Select(static list => list.Key.Bytes)], PopLine, timeout) with
        {
            Keyspaces = isQualified ? [KeyspaceName, .. lists.Select(static list => list.KeyspaceName)] : null,
        };
        return Channel.WaitAsync(
            wait, command.For(KeyspaceName), isQualified ? QualifiedKeyAndElement : KeyAndElement, _elements, options, cancellationToken);
    }

    /// <summary>Moves an element to another list in one step.</summary>
    /// <param name="destination">The list to add to, which can be this list. It can be in any keyspace.</param>
    /// <param name="from">The end of this list to remove from.</param>
    /// <param name="to">The end of the destination to add to.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The element, unless this list is empty.</returns>
    public ValueTask<GridValue<T>> MoveAsync(
        GridList<T> destination,
        ListEnd from = ListEnd.First,
        ListEnd to = ListEnd.Last,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        Take(MoveCommand(destination, from, to), ValueReplies<T>.Optional, Stored, options, cancellationToken);

    /// <summary>Moves an element to another list in one step, and waits for one if this list is empty.</summary>
    /// <param name="destination">The list to add to, which can be this list. It can be in any keyspace.</param>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="from">The end of this list to remove from.</param>
    /// <param name="to">The end of the destination to add to.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The element, unless the timeout elapsed.</returns>
    public ValueTask<GridValue<T>> WaitAndMoveAsync(
        GridList<T> destination,
        TimeSpan timeout,
        ListEnd from = ListEnd.First,
        ListEnd to = ListEnd.Last,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        Wait(PopLine, timeout, MoveCommand(destination, from, to), ValueReplies<T>.Optional, Stored, options, cancellationToken);

    /// <summary>Reads the element at an index.</summary>
    /// <param name="index">The index.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The element, unless the index is out of range.</returns>
    public ValueTask<GridValue<T>> GetAsync(long index, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("LINDEX"u8).Add(index), ValueReplies<T>.Optional, Stored, options, cancellationToken);

    /// <summary>Reads a range of elements in one reply of at most 64 MiB. By default, it reads the whole list.</summary>
    /// <param name="start">The index of the first element.</param>
    /// <param name="stop">The index of the last element, inclusive.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<T[]> RangeAsync(
        long start = 0, long stop = -1, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("LRANGE"u8).Add(start).Add(stop), ValueReplies<T>.Many, Stored, options, cancellationToken);

    /// <summary>Replaces the element at an index.</summary>
    /// <param name="index">The index.</param>
    /// <param name="element">The element.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <exception cref="GridCommandException">The list has no such index.</exception>
    public ValueTask SetAsync(long index, T element, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("LSET"u8).Add(index).AddElement(Stored, element), Replies.Ok, null, options, cancellationToken).WithoutResult();

    /// <summary>Inserts an element before another one.</summary>
    /// <param name="pivot">The element to look for, by its serialized bytes. The first match is used.</param>
    /// <param name="element">The element.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the list contains the pivot.</returns>
    public ValueTask<bool> InsertBeforeAsync(
        T pivot, T element, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Insert("BEFORE"u8, pivot, element, options, cancellationToken);

    /// <summary>Inserts an element after another one.</summary>
    /// <param name="pivot">The element to look for, by its serialized bytes. The first match is used.</param>
    /// <param name="element">The element.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the list contains the pivot.</returns>
    public ValueTask<bool> InsertAfterAsync(
        T pivot, T element, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Insert("AFTER"u8, pivot, element, options, cancellationToken);

    /// <summary>Finds the elements that have the same serialized bytes as the given one.</summary>
    /// <param name="element">The element.</param>
    /// <param name="count">The maximum number of matches, at least 1.</param>
    /// <param name="from">The end at which the search starts.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The indexes in the order in which they were found.</returns>
    public ValueTask<long[]> IndexesOfAsync(
        T element,
        int count = 1,
        ListEnd from = ListEnd.First,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        CommandBuilder command = Command("LPOS"u8).AddElement(Searched, element).Add("RANK"u8).Add(At(from, "1"u8, "-1"u8));
        return Read(command.Add("COUNT"u8).Add(count), Replies.Integers, null, options, cancellationToken);
    }

    /// <summary>Removes the elements that have the same serialized bytes as the given one.</summary>
    /// <param name="element">The element.</param>
    /// <param name="count">The maximum number of elements to remove, at least 1.</param>
    /// <param name="from">The end at which the search starts.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of removed elements.</returns>
    public ValueTask<long> RemoveAsync(
        T element,
        long count = 1,
        ListEnd from = ListEnd.First,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        CommandBuilder command = Command("LREM"u8).Add(IsFirst(from) ? count : -count).AddElement(Searched, element);
        return Write(command, Replies.Integer, null, options, cancellationToken);
    }

    /// <summary>Keeps a range of elements and removes all others.</summary>
    /// <param name="start">The index of the first element.</param>
    /// <param name="stop">The index of the last element, inclusive.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask TrimAsync(long start, long stop, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("LTRIM"u8).Add(start).Add(stop), Replies.Ok, null, options, cancellationToken).WithoutResult();

    /// <summary>Enumerates the list page by page, by index.</summary>
    /// <remarks>If elements are inserted or removed before the current index during the scan, others are repeated or skipped.</remarks>
    /// <param name="pageSize">The maximum number of elements in a page, from 1 to 100,000. A page can have at most 64 MiB.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public IAsyncEnumerable<T> ScanAsync(
        int pageSize = ScanOptions.PageEntriesDefault, CallOptions options = default, CancellationToken cancellationToken = default)
    {
        CollectionScan.CheckPageSize(pageSize);
        return Scan(cancellationToken);

        async IAsyncEnumerable<T> Scan([EnumeratorCancellation] CancellationToken token)
        {
            for (long start = 0; ; start += pageSize)
            {
                T[] page = await RangeAsync(start, start + pageSize - 1, options, token).ConfigureAwait(false);
                foreach (T element in page)
                    yield return element;
                if (page.Length < pageSize)
                    yield break;
            }
        }
    }

    private static GridValue<KeyValuePair<GridKey, T>> ReadKeyAndElement(ref RespReader reply, object? form, bool isQualified)
    {
        if (reply.Read().IsNull)
            return default;
        ReadOnlySpan<byte> text = reply.Read().Text;
        GridKey key = new(isQualified ? QualifiedKey.Split(text, out _) : text);
        return new(true, new(key, ValueReplies<T>.Many.Reader(ref reply, form)[0]));
    }

    private static bool IsFirst(ListEnd end) => end is ListEnd.First or ListEnd.Last
        ? end == ListEnd.First
        : throw new ArgumentOutOfRangeException(nameof(end), end, "The end must be First or Last.");

    private static ReadOnlySpan<byte> At(ListEnd end, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last) => IsFirst(end) ? first : last;

    private static ReadOnlySpan<byte> NameOf(ListEnd end) => At(end, "LEFT"u8, "RIGHT"u8);

    private CommandBuilder PopCommand(ListEnd end) => Command(At(end, "LPOP"u8, "RPOP"u8));

    private CommandBuilder MoveCommand(GridList<T> destination, ListEnd from, ListEnd to) =>
        AddKeys(CommandBuilder.Start("LMOVE"u8), [destination], areWritten: true).Add(NameOf(from)).Add(NameOf(to))
            .Creates(destination, Creation.MayAdd);

    private ValueTask<bool> Insert(ReadOnlySpan<byte> side, T pivot, T element, in CallOptions options, CancellationToken token)
    {
        CommandBuilder command = Command("LINSERT"u8).Add(side).AddElement(Searched, pivot).AddElement(Inserted, element);
        return Write(command, Replies.Flag, null, options, token);
    }
}
