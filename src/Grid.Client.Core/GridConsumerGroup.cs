using Grid.Client.Commands;

namespace Grid.Client;

/// <summary>Consumers that share the entries of a stream. Each entry goes to one consumer, and is pending until it is acknowledged.</summary>
/// <remarks>
/// Thread-safe. A consumer is created by its first read. If it fails, another one takes over its entries with <see cref="ReclaimAsync"/>, so
/// every entry is processed at least once. Reads of a group that does not exist throw <see cref="GridCommandException"/> with the code
/// <c>NOGROUP</c>. A read or claim that has run returns its entries even if it is canceled.
/// </remarks>
/// <typeparam name="T">The type of the values.</typeparam>
public sealed class GridConsumerGroup<T>
{
    private readonly GridStream<T> _stream;

    internal GridConsumerGroup(GridStream<T> stream, string name)
    {
        _stream = stream;
        Name = name;
    }

    /// <summary>Gets the name of the group.</summary>
    public string Name { get; }

    /// <summary>Creates the group unless it exists, and the stream if necessary.</summary>
    /// <param name="after">The ID after which the group starts to read. The default value is the start of the stream.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the group is new.</returns>
    public ValueTask<bool> CreateAsync(
        StreamEntryId after = default, CallOptions options = default, CancellationToken cancellationToken = default) =>
        _stream.Grow(Manage("CREATE"u8).AddId(after).Add("MKSTREAM"u8), StreamReplies.GroupCreated, options, cancellationToken);

    /// <summary>Deletes the group with its consumers and pending entries.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the group existed.</returns>
    /// <exception cref="GridCommandException">The stream does not exist.</exception>
    public ValueTask<bool> DeleteAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        _stream.Write(Manage("DESTROY"u8), Replies.Flag, null, options, cancellationToken);

    /// <summary>Moves the group's position, to skip entries or to deliver them again.</summary>
    /// <param name="after">The ID after which the next read starts.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask SeekAsync(StreamEntryId after, CallOptions options = default, CancellationToken cancellationToken = default) =>
        _stream.Write(Manage("SETID"u8).AddId(after), Replies.Ok, null, options, cancellationToken).WithoutResult();

    /// <summary>Reads entries that the group has not delivered yet, and makes them pending for a consumer.</summary>
    /// <param name="consumer">The name of the consumer, which must not be empty.</param>
    /// <param name="count">The maximum number of entries, at least 1.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridStreamEntry<T>[]> ReadAsync(
        string consumer, int count = 100, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(consumer, null, count, options, cancellationToken);

    /// <summary>Reads like <see cref="ReadAsync"/>, and waits for an entry if there are none.</summary>
    /// <param name="consumer">The name of the consumer, which must not be empty.</param>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <param name="count">The maximum number of entries, at least 1.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The entries, or an empty array if the timeout elapsed.</returns>
    public ValueTask<GridStreamEntry<T>[]> WaitAndReadAsync(
        string consumer, TimeSpan timeout, int count = 100, CallOptions options = default, CancellationToken cancellationToken = default) =>
        StreamEntries<T>.WaitAsync(_stream, $"group {Name}", timeout, ReadCommand(consumer, null, count), options, cancellationToken);

    /// <summary>Reads a consumer's own pending entries again, for example after it has restarted.</summary>
    /// <param name="consumer">The name of the consumer, which must not be empty.</param>
    /// <param name="after">The ID after which to start. The default value is the first pending entry.</param>
    /// <param name="count">The maximum number of entries, at least 1.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridStreamEntry<T>[]> ReadPendingAsync(
        string consumer,
        StreamEntryId after = default,
        int count = 100,
        CallOptions options = default,
        CancellationToken cancellationToken = default) =>
        Read(consumer, after, count, options, cancellationToken);

    /// <summary>Marks an entry as processed. It stays in the stream.</summary>
    /// <param name="id">The entry's ID.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the entry was pending.</returns>
    public ValueTask<bool> AcknowledgeAsync(
        StreamEntryId id, CallOptions options = default, CancellationToken cancellationToken = default) =>
        _stream.Write(Command("XACK"u8).AddId(id), Replies.Flag, null, options, cancellationToken);

    /// <summary>Marks several entries as processed.</summary>
    /// <param name="ids">The IDs.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of entries that were pending.</returns>
    public ValueTask<long> AcknowledgeManyAsync(
        ReadOnlySpan<StreamEntryId> ids, CallOptions options = default, CancellationToken cancellationToken = default) =>
        ids.IsEmpty ? new(0) : _stream.Write(Command("XACK"u8).AddIds(ids), Replies.Integer, null, options, cancellationToken);

    /// <summary>
    /// Gives a consumer the entries that have been pending for too long. One call examines at most ten times <paramref name="count"/>
    /// pending entries.
    /// </summary>
    /// <param name="consumer">The name of the consumer, which must not be empty.</param>
    /// <param name="minIdle">The minimum time since an entry's last delivery. Other entries keep their owner.</param>
    /// <param name="start">
    /// The ID at which to start: the default value, or <see cref="GridReclaimResult{T}.Next"/> of the previous call.
    /// </param>
    /// <param name="count">The maximum number of entries, at least 1.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridReclaimResult<T>> ReclaimAsync(
        string consumer,
        TimeSpan minIdle,
        StreamEntryId start = default,
        int count = 100,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        CommandBuilder command = Command("XAUTOCLAIM"u8).Add(Checked(consumer)).Add(Milliseconds(minIdle)).AddId(start).AddMaxCount(count);
        return _stream.Take(command, StreamEntries<T>.Reclaimed, _stream.Values, options, cancellationToken);
    }

    /// <summary>Gives a consumer specific pending entries.</summary>
    /// <param name="consumer">The name of the consumer, which must not be empty.</param>
    /// <param name="minIdle">The minimum time since an entry's last delivery. Other entries keep their owner.</param>
    /// <param name="ids">The IDs.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The entries that the consumer now owns.</returns>
    public ValueTask<GridStreamEntry<T>[]> ClaimAsync(
        string consumer,
        TimeSpan minIdle,
        ReadOnlySpan<StreamEntryId> ids,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        if (ids.IsEmpty)
            return new([]);
        CommandBuilder command = Command("XCLAIM"u8).Add(Checked(consumer)).Add(Milliseconds(minIdle)).AddIds(ids);
        return _stream.Take(command, StreamEntries<T>.Range, _stream.Values, options, cancellationToken);
    }

    /// <summary>Describes the pending entries in the order of their IDs.</summary>
    /// <param name="consumer">The consumer whose entries to list, or null for all consumers.</param>
    /// <param name="start">The lowest ID.</param>
    /// <param name="count">The maximum number of entries, at least 1.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridPendingEntry[]> GetPendingAsync(
        string? consumer = null,
        StreamEntryId start = default,
        int count = 100,
        CallOptions options = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        CommandBuilder command = Command("XPENDING"u8).AddId(start).Add("+"u8).Add(count);
        return _stream.Read(consumer is null ? command : command.Add(Checked(consumer)), StreamReplies.Pending, null, options, cancellationToken);
    }

    /// <summary>Describes the group's consumers.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridConsumerInfo[]> GetConsumersAsync(CallOptions options = default, CancellationToken cancellationToken = default)
    {
        CommandBuilder command = CommandBuilder.Start("XINFO"u8).Add("CONSUMERS"u8).Add(_stream.Key.Span).Add(Name);
        return _stream.Read(command, StreamReplies.Consumers, null, options, cancellationToken);
    }

    /// <summary>Removes a consumer. Its pending entries are never delivered again, so claim them first.</summary>
    /// <param name="consumer">The name of the consumer, which must not be empty.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The number of entries that were pending for it.</returns>
    public ValueTask<long> RemoveConsumerAsync(
        string consumer, CallOptions options = default, CancellationToken cancellationToken = default) =>
        _stream.Write(Manage("DELCONSUMER"u8).Add(Checked(consumer)), Replies.Integer, null, options, cancellationToken);

    private static string Checked(string consumer)
    {
        ArgumentException.ThrowIfNullOrEmpty(consumer);
        return consumer;
    }

    private static long Milliseconds(TimeSpan minIdle)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(minIdle, TimeSpan.Zero);
        return (long)Math.Ceiling(minIdle.TotalMilliseconds);
    }

    private CommandBuilder Command(ReadOnlySpan<byte> name) => _stream.Command(name).Add(Name);

    private CommandBuilder Manage(ReadOnlySpan<byte> subcommand) => CommandBuilder.Start("XGROUP"u8).Add(subcommand).Add(_stream.Key.Span).Add(Name);

    private CommandBuilder ReadCommand(string consumer, StreamEntryId? pendingAfter, int count) =>
        CommandBuilder.Start("XREADGROUP"u8).Add("GROUP"u8).Add(Name).Add(Checked(consumer)).AddMaxCount(count)
            .Add("STREAMS"u8).Add(_stream.Key.Span).AddId(pendingAfter, ">"u8);

    private ValueTask<GridStreamEntry<T>[]> Read(string consumer, StreamEntryId? pendingAfter, int count, in CallOptions options, CancellationToken token) =>
        _stream.Take(ReadCommand(consumer, pendingAfter, count), StreamEntries<T>.OfOneStream, _stream.Values, options, token);
}
