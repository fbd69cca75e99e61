using System.Collections.Concurrent;
using System.IO.Hashing;
using Grid.Client.Routes;

namespace Grid.Silo.Requests;

/// <summary>
/// The large messages of transactions that have not reached their silos yet. The protocol repeats a message on a timer, and on a slow
/// link the duplicates would only queue behind it.
/// </summary>
/// <remarks>Thread-safe. An entry ends with its transfer, so the carriers' limits apply to the entries.</remarks>
internal sealed class MessagesInTransit(TimeProvider time)
{
    /// <summary>Tracking a smaller message would cost more than its duplicates.</summary>
    private const int MinBytes = 4096;

    /// <summary>A transfer that takes this much longer than on the slowest link counts as lost.</summary>
    private const int LostAfterMs = 2000;

    private readonly ConcurrentDictionary<Key, bool> _messages = new();

    /// <summary>Identifies a message on its way to a silo, or returns null if it is too small to be tracked.</summary>
    public static Key? KeyOf(string? silo, int shard, ReadOnlySpan<byte> message) =>
        message.Length < MinBytes ? null : new Key(silo, XxHash3.HashToUInt64(message, seed: shard), message.Length);

    public bool Contains(Key? message) => message is { } key && _messages.ContainsKey(key);

    /// <summary>Records a message until its transfer has succeeded or failed.</summary>
    public async Task TrackAsync(Key message, Task transfer)
    {
        _messages[message] = true;
        TimeSpan limit = TimeSpan.FromMilliseconds(LostAfterMs + (message.Bytes / BundleChannel.MinBytesPerMs));
        await transfer.WaitAsync(limit, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _messages.TryRemove(message, out _);
    }

    internal readonly record struct Key(string? Silo, ulong Hash, int Bytes);
}
