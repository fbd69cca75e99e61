using System.Buffers;

namespace Grid.Caching;

/// <summary>Splits a stored distributed cache entry into its header and its value, and forwards the value without copying it.</summary>
internal sealed class ValueWriter(IBufferWriter<byte> destination) : IBufferWriter<byte>
{
    private readonly byte[] _expiry = new byte[EntryExpiry.Length];
    private int _length;

    /// <summary>The header of the entry that was found.</summary>
    /// <inheritdoc cref="EntryExpiry.Read" path="/exception"/>
    public EntryExpiry Expiry => EntryExpiry.Read(_expiry.AsSpan(0, _length));

    private bool IsAtValue => _length == _expiry.Length;

    public void Advance(int count)
    {
        if (IsAtValue)
            destination.Advance(count);
        else
            _length += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0) => IsAtValue ? destination.GetMemory(sizeHint) : _expiry.AsMemory(_length);

    public Span<byte> GetSpan(int sizeHint = 0) => IsAtValue ? destination.GetSpan(sizeHint) : _expiry.AsSpan(_length);
}
