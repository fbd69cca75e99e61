using System.Buffers.Binary;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Client.Commands;

/// <summary>Reads and updates the first bytes and the expiry of a string, at a cost that does not depend on its length.</summary>
/// <remarks>Each call is one <c>GRID.BATCH</c>, which silos of every release understand.</remarks>
internal static class HeaderCommands
{
    private static readonly ReplyParser<GridEntry<byte[]>> Header = new(ReadHeader);

    /// <summary>The state is the header's length.</summary>
    private static readonly ResultReader<GridEntry<byte[]>> CachedHeader = static (operation, in result) =>
    {
        ReadOnlySpan<byte> header = result.Value[..Math.Min(result.Value.Length, (int)operation.State!)];
        return result.Status == OperationStatus.Ok
            ? new(true, header.ToArray(), result.Version, Readers.ExpiresAt(result.ExpiryUnixMs))
            : default;
    };

    /// <summary>Returns an entry with at most the first <paramref name="length"/> bytes of its value.</summary>
    /// <remarks>Like a get, it uses a cached entry if the read mode or a lease allows that. It never fills a cache.</remarks>
    public static ValueTask<GridEntry<byte[]>> GetHeaderAsync(this ClusterChannel channel, byte[] key, int length, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        Checks.Key(key);
        KeyspaceCalls calls = channel.Calls;
        CallSettings settings = calls.Settings(default);
        int stalenessMs = calls.StalenessOf(settings);
        if (calls.TryReadLocally(OperationKind.Get, key, settings, stalenessMs, CachedHeader, length, out GridEntry<byte[]> cached))
            return new(cached);

        CommandBuilder batch = CommandBuilder.Start("GRID.BATCH"u8).Add("ATOMIC"u8).Add(0);
        Append(batch, channel, CommandBuilder.Start("GETRANGE"u8).Add(key).Add(0).Add(length - 1));
        Append(batch, channel, CommandBuilder.Start("GRID.VERSION"u8).Add(key));
        Append(batch, channel, CommandBuilder.Start("PEXPIRETIME"u8).Add(key));
        return channel.SendAsync(CommandEffect.Read, key, batch, Header, null, default, token);
    }

    /// <summary>Sets the time to live of an entry and overwrites its first bytes, unless it has another version by now.</summary>
    /// <param name="channel">The keyspace.</param>
    /// <param name="key">The key.</param>
    /// <param name="version">The version that the entry must have.</param>
    /// <param name="header">The first bytes, or none to keep the value.</param>
    /// <param name="timeToLive">The time to live.</param>
    /// <param name="token">Cancels the call.</param>
    public static ValueTask<bool> SetHeaderAsync(
        this ClusterChannel channel, byte[] key, ulong version, ReadOnlySpan<byte> header, TimeSpan timeToLive, CancellationToken token)
    {
        Span<byte> condition = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(condition, version);
        CommandBuilder batch = CommandBuilder.Start("GRID.BATCH"u8).Add("ATOMIC"u8).Add(1)
            .Add(channel.Keyspace).Add(key).Add("VERSION"u8).Add(condition);
        if (!header.IsEmpty)
            Append(batch, channel, CommandBuilder.Start("SETRANGE"u8).Add(key).Add(0).Add(header));
        Append(batch, channel, CommandBuilder.Start("PEXPIRE"u8).Add(key).Add(Checks.TimeToLive(timeToLive, nameof(timeToLive))));
        return channel.SendAsync(CommandEffect.Write, key, batch, Replies.Ok, null, default, token);
    }

    private static void Append(CommandBuilder batch, ClusterChannel channel, CommandBuilder command)
    {
        using (command)
            batch.Add(channel.Keyspace).Add(command.Written);
    }

    private static GridEntry<byte[]> ReadHeader(ref RespReader reply, object? state)
    {
        reply.Read();
        byte[] header = reply.Read().Text.ToArray();
        ulong version = Replies.Version.Reader(ref reply, state);
        long expiryUnixMs = Math.Max(reply.Read().Number, 0);
        return version == 0 ? default : new(true, header, version, Readers.ExpiresAt(expiryUnixMs));
    }
}
