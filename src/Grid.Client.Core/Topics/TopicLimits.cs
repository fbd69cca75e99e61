namespace Grid.Client.Topics;

/// <summary>The size limits of topics.</summary>
internal static class TopicLimits
{
    public const int MaxNameBytes = 64 << 10;
    public const int MaxPayloadBytes = 32 << 20;

    /// <summary>The size at which a call stops taking more messages.</summary>
    public const int BatchBytes = 1 << 20;

    private const int OverheadBytes = 96;

    /// <summary>Returns the memory that a queued message counts for.</summary>
    public static long SizeOf(byte[]? name, byte[]? payload) => OverheadBytes + (name?.Length ?? 0) + (payload?.Length ?? 0);

    /// <exception cref="ArgumentException">The name or the payload is over its limit.</exception>
    public static void Check(ReadOnlySpan<byte> name, ReadOnlySpan<byte> message = default)
    {
        if (name.Length > MaxNameBytes)
            throw new ArgumentException($"A topic name of {name.Length} bytes is over the limit of 64 KiB.", nameof(name));
        if (message.Length > MaxPayloadBytes)
        {
            throw new ArgumentException(
                $"A message of {message.Length} bytes is over the limit of 32 MiB. Store the data and publish its key.", nameof(message));
        }
    }
}
