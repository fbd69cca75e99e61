using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Serialization;
using Grid.Client.TypeChanges;

namespace Grid.Client.Commands;

/// <summary>The commands for entries of any type, which collections, batches and procedures share.</summary>
internal static class KeyCommands
{
    public static ValueTask<bool> ExistsAsync(this CommandChannel channel, byte[] key, in CallOptions options, CancellationToken token) =>
        channel.SendAsync(CommandEffect.Read, key, CommandBuilder.Start("EXISTS"u8).Add(key), Replies.Flag, null, options, token);

    public static ValueTask<bool> DeleteAsync(this CommandChannel channel, byte[] key, in CallOptions options, CancellationToken token)
    {
        channel.Scope?.Forget(new ValuePlace(channel.Keyspace, key, Field: null));
        return channel.SendAsync(CommandEffect.Write, key, CommandBuilder.Start("DEL"u8).Add(key), Replies.Flag, null, options, token);
    }

    public static ValueTask<ulong> GetVersionAsync(this CommandChannel channel, byte[] key, in CallOptions options, CancellationToken token) =>
        channel.SendAsync(CommandEffect.Read, key, CommandBuilder.Start("GRID.VERSION"u8).Add(key), Replies.Version, null, options, token);

    public static ValueTask<bool> ExpireAsync(
        this CommandChannel channel, byte[] key, TimeSpan timeToLive, in CallOptions options, CancellationToken token)
    {
        CommandBuilder command = CommandBuilder.Start("PEXPIRE"u8).Add(key).Add(Checks.TimeToLive(timeToLive, nameof(timeToLive)));
        return channel.SendAsync(CommandEffect.Write, key, command, Replies.Flag, null, options, token);
    }

    public static ValueTask<long> IncrementAsync(this CommandChannel channel, byte[] key, long delta) =>
        channel.SendAsync(CommandEffect.Write, key, CommandBuilder.Start("INCRBY"u8).Add(key).Add(delta), Replies.Counter, null, default, default);

    public static ValueTask<GridValue<T>> GetAsync<T>(this CommandChannel channel, byte[] key)
    {
        CommandBuilder command = CommandBuilder.Start("GET"u8).Add(key);
        return channel.SendAsync(CommandEffect.Read, key, command, ValueReplies<T>.Optional, channel.FormAt<T>(key), default, default);
    }

    /// <summary>Sends a batch of gets. Unlike MGET, it reports a key of another type.</summary>
    public static ValueTask<GridValue<TValue>[]> GetManyAtomicAsync<TKey, TValue>(
        IKeyspace keyspace, ReadOnlySpan<TKey> keys, in CallOptions options, CancellationToken token)
    {
        ClusterChannel channel = ClusterChannel.Of(keyspace);
        Checks.ManyKeys(keys.Length, nameof(keys));
        if (keys.IsEmpty)
            return new([]);
        CommandBuilder batch = CommandBuilder.Start("GRID.BATCH"u8).Add("ATOMIC"u8).Add(0);
        Form<TKey> form = Keyspace.Of(keyspace).KeyFormOf<TKey>();
        byte[]? first = null;
        foreach (TKey typed in keys)
        {
            byte[] key = CommandBuilder.SerializeKey(form, typed);
            using CommandBuilder get = CommandBuilder.Start("GET"u8).Add(key);
            batch.Add(channel.Keyspace).Add(get.Written).Uses(new CallKey(channel.Keyspace, key, IsWritten: false), channel.Keyspace, first ??= key);
        }

        return channel.SendAsync(CommandEffect.Read, first, batch, ValueReplies<TValue>.ManyOptional, channel.FormOf<TValue>(), options, token);
    }
}
