using Grid.Client.Commands;
using Grid.Client.Keyspaces;

namespace Grid.Client;

/// <summary>A procedure's access to one keyspace.</summary>
/// <remarks>
/// Every operation completes synchronously and sees the call's earlier writes. The context and its collections throw
/// <see cref="InvalidOperationException"/> on another thread or after the procedure has returned. Collections ignore
/// <see cref="CallOptions"/>, and cannot wait. An exceeded limit fails the call, even if the procedure catches the exception. A key
/// that has yet to be fetched from another shard throws too, and the procedure then runs again. A run that only serves to find such keys
/// can miss its earlier writes, and its result is discarded.
/// </remarks>
public sealed class ProcedureContext
{
    internal ProcedureContext(ShardChannel channel, GridKey key)
    {
        Channel = channel;
        Key = key;
    }

    /// <summary>Gets the name of the keyspace.</summary>
    public string KeyspaceName => Channel.Keyspace;

    /// <summary>Gets the key that the caller passed, or the first key of the procedure's reference.</summary>
    public GridKey Key { get; }

    /// <summary>Gets the time on the primary's clock. It is constant during a call.</summary>
    public DateTimeOffset UtcNow => Channel.UtcNow;

    internal ShardChannel Channel { get; }

    /// <summary>Returns the context of the same call for another keyspace.</summary>
    /// <param name="name">The name of the keyspace.</param>
    public ProcedureContext WithKeyspace(string name)
    {
        Checks.KeyspaceName(name);
        return new ProcedureContext(Channel.WithKeyspace(name), Key);
    }

    /// <summary>Returns a context for the same keyspace whose collections have a <see cref="KeyspaceOptions.MemberEncoding"/>.</summary>
    /// <param name="encoding">The encoding that the keyspace's clients declare.</param>
    /// <exception cref="ArgumentException">The encoding is invalid, or is normalized and the silo has a custom serializer.</exception>
    public ProcedureContext WithMemberEncoding(KeyEncoding encoding) =>
        new(Channel.WithMemberEncoding(Checks.EncodingOfKeys(encoding, Channel.Serializer)), Key);

    /// <summary>Makes this call's later writes erase the stored members that their types don't know, in every keyspace.</summary>
    public void DropUnknownMembers() => Channel.Scope.End();

    /// <summary>Reads a value.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <param name="key">The key.</param>
    public ValueTask<GridValue<T>> GetAsync<T>(GridKey key) =>
        Channel.GetAsync<T>(key.Bytes);

    /// <summary>Writes an entry.</summary>
    /// <remarks>If the call has read the entry, a JSON value keeps the members that its type doesn't know.</remarks>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years, or null to keep the expiry of an existing entry.</param>
    public ValueTask SetAsync<T>(GridKey key, T value, TimeSpan? timeToLive = null)
    {
        CommandBuilder command = CommandBuilder.Start("SET"u8).Add(key.Bytes).AddValue(Channel.FormAt<T>(key.Bytes), value);
        if (timeToLive is { } time)
            command.Add("PX"u8).Add(Checks.TimeToLive(time, nameof(timeToLive)));
        command.AddIf(timeToLive is null, "KEEPTTL"u8);
        return Channel.SendAsync(CommandEffect.Write, key.Span, command, Replies.Ok, null, default, default).WithoutResult();
    }

    /// <summary>Adds to a counter. A missing counter starts at 0.</summary>
    /// <param name="key">The key.</param>
    /// <param name="delta">The amount to add. It can be negative.</param>
    /// <returns>The new value.</returns>
    /// <exception cref="GridCounterException">The value is not an integer, or the result would overflow 64 bits.</exception>
    public ValueTask<long> IncrementAsync(GridKey key, long delta = 1) =>
        Channel.IncrementAsync(key.Bytes, delta);

    /// <summary>Returns whether an entry of any type exists.</summary>
    /// <param name="key">The key.</param>
    public ValueTask<bool> ExistsAsync(GridKey key) =>
        Channel.ExistsAsync(key.Bytes, default, default);

    /// <summary>Deletes an entry of any type.</summary>
    /// <param name="key">The key.</param>
    /// <returns>True if it existed.</returns>
    public ValueTask<bool> DeleteAsync(GridKey key) =>
        Channel.DeleteAsync(key.Bytes, default, default);

    /// <summary>Sets the time to live of an entry of any type.</summary>
    /// <param name="key">The key.</param>
    /// <param name="timeToLive">The time to live, from 1 ms to 100 years.</param>
    /// <returns>True if the entry exists.</returns>
    public ValueTask<bool> ExpireAsync(GridKey key, TimeSpan timeToLive) =>
        Channel.ExpireAsync(key.Bytes, timeToLive, default, default);

    /// <summary>Reads the version that an entry had when the call began.</summary>
    /// <param name="key">The key.</param>
    /// <returns>The version, or 0 if the entry did not exist.</returns>
    public ValueTask<ulong> GetVersionAsync(GridKey key) =>
        Channel.GetVersionAsync(key.Bytes, default, default);

    /// <summary>Returns the hash with a key.</summary>
    /// <typeparam name="TField">The type of the fields.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="key">The key.</param>
    public GridHash<TField, TValue> GetHash<TField, TValue>(GridKey key)
        where TField : notnull => new(Channel, key);

    /// <summary>Returns the list with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="key">The key.</param>
    public GridList<T> GetList<T>(GridKey key) =>
        new(Channel, key);

    /// <summary>Returns the set with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="key">The key.</param>
    public GridSet<T> GetSet<T>(GridKey key)
        where T : notnull => new(Channel, key);

    /// <summary>Returns the sorted set with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="key">The key.</param>
    public GridSortedSet<T> GetSortedSet<T>(GridKey key)
        where T : notnull => new(Channel, key);

    /// <summary>Returns the geospatial set with a key.</summary>
    /// <typeparam name="T">The type of the members.</typeparam>
    /// <param name="key">The key.</param>
    public GridGeoSet<T> GetGeoSet<T>(GridKey key)
        where T : notnull => new(Channel, key);

    /// <summary>Returns the HyperLogLog with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="key">The key.</param>
    public GridHyperLogLog<T> GetHyperLogLog<T>(GridKey key)
        where T : notnull => new(Channel, key);

    /// <summary>Returns the stream with a key.</summary>
    /// <typeparam name="T">The type of the elements.</typeparam>
    /// <param name="key">The key.</param>
    public GridStream<T> GetStream<T>(GridKey key) =>
        new(Channel, key);
}
