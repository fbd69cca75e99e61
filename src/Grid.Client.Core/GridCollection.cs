using Grid.Client.Commands;
using Grid.Client.Operations;

namespace Grid.Client;

/// <summary>The base class of hashes, lists, sets, streams and the other collections: one entry of a keyspace that holds many elements.</summary>
/// <remarks>
/// <para>
/// An instance is a lightweight, thread-safe reference that holds no data. A collection exists from its first element until its last one is
/// removed, and a missing collection behaves like an empty one. A stream also exists while it is empty. A new collection gets the
/// <see cref="KeyspaceOptions.TimeToLive"/> of its keyspace object.
/// </para>
/// <para>
/// Every operation is atomic, takes effect at most once, and has the ordering and the exceptions of <see cref="IKeyspace"/>. It throws
/// <see cref="GridWrongTypeException"/> if the key holds another type. Reads always go to the primary.
/// </para>
/// </remarks>
public abstract class GridCollection
{
    private readonly byte[] _key;
    private readonly long _timeToLiveMs;

    private protected GridCollection(CommandChannel channel, GridKey key)
    {
        Channel = channel;
        Key = key;
        _key = key.Bytes;
        _timeToLiveMs = channel.TimeToLiveMs;
    }

    /// <summary>Gets the name of the collection's keyspace.</summary>
    public string KeyspaceName => Channel.Keyspace;

    /// <summary>Gets the collection's key.</summary>
    public GridKey Key { get; }

    internal CommandChannel Channel { get; private set; }

    /// <summary>Applies the time to live of the keyspace object to a new collection, or is null if it has none.</summary>
    internal CollectionLifetime? Lifetime => _timeToLiveMs == 0 ? null : field ??= new(KeyspaceName, _key, _timeToLiveMs);

    private protected abstract ReadOnlySpan<byte> CountCommand { get; }

    /// <summary>Counts the elements.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<long> CountAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command(CountCommand), Replies.Integer, null, options, cancellationToken);

    /// <summary>Returns whether the key has an entry of any type.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<bool> ExistsAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Channel.ExistsAsync(_key, options, cancellationToken);

    /// <summary>Deletes the collection.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if it existed.</returns>
    public ValueTask<bool> DeleteAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Channel.DeleteAsync(_key, options, cancellationToken);

    /// <summary>Reads the version, which increases with every change. Use it as a condition of a <see cref="GridBatch"/>.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>The version, or 0 if the collection does not exist.</returns>
    public ValueTask<ulong> GetVersionAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Channel.GetVersionAsync(_key, options, cancellationToken);

    /// <summary>Reads the expiry time of the collection.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public ValueTask<GridExpiry> GetExpiryAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Read(Command("PEXPIRETIME"u8), Replies.Expiry, Channel, options, cancellationToken);

    /// <summary>Sets the time to live of the whole collection. Changes to its elements keep the expiry.</summary>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years, rounded up to milliseconds.</param>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if the collection exists.</returns>
    public ValueTask<bool> ExpireAsync(TimeSpan timeToLive, CallOptions options = default, CancellationToken cancellationToken = default) =>
        Channel.ExpireAsync(_key, timeToLive, options, cancellationToken);

    /// <summary>Removes the expiry of the collection.</summary>
    /// <param name="options">The options for this call.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>True if it had an expiry.</returns>
    public ValueTask<bool> PersistAsync(CallOptions options = default, CancellationToken cancellationToken = default) =>
        Write(Command("PERSIST"u8), Replies.Flag, null, options, cancellationToken);

    /// <summary>Returns a copy of this reference that runs its commands on another channel.</summary>
    internal GridCollection On(CommandChannel channel)
    {
        var copy = (GridCollection)MemberwiseClone();
        copy.Channel = channel;
        return copy;
    }

    /// <summary>Starts a command whose first argument is the key.</summary>
    internal virtual CommandBuilder Command(ReadOnlySpan<byte> name) => CommandBuilder.Start(name).Add(_key);

    internal ValueTask<T> Read<T>(CommandBuilder command, ReplyParser<T> parser, object? state, in CallOptions options, CancellationToken token) =>
        Channel.SendAsync(CommandEffect.Read, _key, command.For(KeyspaceName), parser, state, options, token);

    internal ValueTask<T> Write<T>(CommandBuilder command, ReplyParser<T> parser, object? state, in CallOptions options, CancellationToken token) =>
        Channel.SendAsync(CommandEffect.Write, _key, command.For(KeyspaceName), parser, state, options, token);

    /// <summary>Runs a write after which the collection exists.</summary>
    internal ValueTask<T> Grow<T>(CommandBuilder command, ReplyParser<T> parser, in CallOptions options, CancellationToken token) =>
        Write(command.Creates(this, Creation.Adds), parser, null, options, token);

    /// <summary>Runs a command with the effect <see cref="CommandEffect.Take"/>.</summary>
    internal ValueTask<T> Take<T>(CommandBuilder command, ReplyParser<T> parser, object? state, in CallOptions options, CancellationToken token) =>
        Channel.SendAsync(CommandEffect.Take, _key, command.For(KeyspaceName), parser, state, options, token);

    /// <summary>Repeats a command whenever the collection changes, until it finds something. See <see cref="KeyWait.Line"/>.</summary>
    internal ValueTask<GridValue<T>> Wait<T>(
        string? line, TimeSpan timeout, CommandBuilder command, ReplyParser<GridValue<T>> parser, object? state, in CallOptions options,
        CancellationToken token) =>
        Channel.WaitAsync(KeyWait.For([_key], line, timeout), command.For(KeyspaceName), parser, state, options, token);

    private protected static ReadOnlySpan<byte> Choose(
        SetCombination combination, ReadOnlySpan<byte> union, ReadOnlySpan<byte> intersection, ReadOnlySpan<byte> difference) => combination switch
        {
            SetCombination.Union => union,
            SetCombination.Intersection => intersection,
            SetCombination.Difference => difference,
            _ => throw new ArgumentOutOfRangeException(nameof(combination), combination, "The combination must be Union, Intersection or Difference."),
        };

    private protected ValueTask<long> CountIntersection(
        ReadOnlySpan<byte> name, ReadOnlySpan<GridCollection> others, int limit, in CallOptions options, CancellationToken token) =>
        Read(AddKeys(CommandBuilder.Start(name).Add(1 + others.Length), others).Add("LIMIT"u8).AddCount(limit), Replies.Integer, null, options, token);

    /// <summary>Returns a key of a command with several. The command must add this collection's key this way too.</summary>
    private protected static CallKey KeyOf(GridCollection other, bool isWritten)
    {
        ArgumentNullException.ThrowIfNull(other);
        return new CallKey(other.KeyspaceName, other._key, isWritten);
    }

    /// <summary>Adds the key of this collection and those of the others.</summary>
    private protected CommandBuilder AddKeys(CommandBuilder command, ReadOnlySpan<GridCollection> others, bool areWritten = false)
    {
        command.Add(KeyOf(this, areWritten));
        foreach (GridCollection other in others)
            command.Add(KeyOf(other, areWritten));
        return command;
    }
}
