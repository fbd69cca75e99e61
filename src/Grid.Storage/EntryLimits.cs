using System.Runtime.CompilerServices;

namespace Grid.Storage;

/// <summary>Validates an entry before a mutation changes anything. It copies the limits, which saves each write a cache miss.</summary>
internal readonly struct EntryLimits(StorageOptions options)
{
    private readonly int _maxKeyBytes = options.KeyBytesMax;

    public int MaxValueBytes { get; } = options.ValueBytesMax;

    /// <exception cref="ArgumentOutOfRangeException">The key or value is too large, or the expiry is negative.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Check(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryMs)
    {
        if (key.Length > _maxKeyBytes || value.Length > MaxValueBytes || expiryMs < 0)
            Refuse(key.Length, value.Length, expiryMs);
    }

    private void Refuse(int keyLength, int valueLength, long expiryMs)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(keyLength, _maxKeyBytes, "key");
        ArgumentOutOfRangeException.ThrowIfGreaterThan(valueLength, MaxValueBytes, "value");
        ArgumentOutOfRangeException.ThrowIfNegative(expiryMs);
    }
}
