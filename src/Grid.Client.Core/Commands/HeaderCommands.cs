using System.Buffers.Binary;
using Grid.Client.Keyspaces;

namespace Grid.Client.Commands;

/// <summary>Reads and updates the first bytes and the expiry of a string, at a cost that does not depend on its length.</summary>
/// <remarks>Silos of every release understand these commands.</remarks>
internal static class HeaderCommands
{
    private static readonly ReplyParser<byte[]> Header = new(static (ref reply, _) => reply.Read().Text.ToArray());

    /// <summary>Returns at most the first <paramref name="length"/> bytes of a value, or none if the key does not exist.</summary>
    public static ValueTask<byte[]> GetHeaderAsync(this ClusterChannel channel, byte[] key, int length, CancellationToken token)
    {
        CommandBuilder command = CommandBuilder.Start("GETRANGE"u8).Add(key).Add(0).Add(length - 1);
        return channel.SendAsync(CommandEffect.Read, key, command, Header, null, default, token);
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
}
