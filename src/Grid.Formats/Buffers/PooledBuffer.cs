using System.Buffers;
using System.Runtime.CompilerServices;

namespace Grid.Formats.Buffers;

/// <summary>A pooled, reference-counted byte buffer. It carries requests, replies, mutation batches and snapshot chunks.</summary>
/// <remarks>
/// <para>
/// The caller of <see cref="Rent"/> owns the first reference. Code that keeps the buffer after the call that passed it in must call
/// <see cref="Retain"/>. Each reference ends with exactly one <see cref="Release"/>, and the last one returns the array to the pool.
/// </para>
/// <para>
/// A receiver always calls <see cref="ReleaseReceived"/> once. Between silos, the serializer creates a new instance
/// (<see cref="IsReceived"/> is true), and the call releases it. Within a silo, the receiver gets the sender's instance, the sender keeps
/// its reference, and the call does nothing.
/// </para>
/// <para>
/// A sender that cannot know when the bytes have been sent, such as a grain returning a reply, transfers its reference with
/// <see cref="HandOver"/>. Between silos, the serializer releases it after writing. Within a silo, the receiver's
/// <see cref="ReleaseReceived"/> releases it.
/// </para>
/// <para>A buffer that is never released does not leak. Its array is garbage collected instead of being reused.</para>
/// <para>Thread safety: the reference count is atomic; the bytes are written by one owner before they are shared.</para>
/// </remarks>
public sealed partial class PooledBuffer : IBufferWriter<byte>
{
    private byte[] _array;
    private int _length;
    private int _references = 1;

    private PooledBuffer(byte[] array, int length, bool received)
    {
        _array = array;
        _length = length;
        IsReceived = received;
    }

    /// <summary>Whether the serializer created this instance for a receiver.</summary>
    public bool IsReceived { get; }

    /// <summary>Whether the sender has transferred its reference with <see cref="HandOver"/>.</summary>
    public bool IsHandedOver { get; private set; }

    /// <summary>The number of bytes written, at most the capacity.</summary>
    public int Length => _length;

    /// <summary>The number of bytes that fit without growing.</summary>
    public int Capacity => Array.Length;

    /// <summary>The bytes written so far. Valid while the caller holds a reference.</summary>
    public ReadOnlySpan<byte> Span => Array.AsSpan(0, _length);

    /// <summary>The bytes written so far. Valid while the caller holds a reference.</summary>
    public ReadOnlyMemory<byte> Memory => Array.AsMemory(0, _length);

    private byte[] Array
    {
        get
        {
            ObjectDisposedException.ThrowIf(Volatile.Read(ref _references) <= 0, this);
            return _array;
        }
    }

    /// <summary>Rents an empty buffer with a capacity of at least <paramref name="capacity"/> bytes.</summary>
    public static PooledBuffer Rent(int capacity) =>
        new(BytePool.Instance.Rent(Math.Max(capacity, 1)), 0, received: false);

    /// <summary>
    /// Rents a buffer of exactly <paramref name="length"/> uninitialized bytes, which a deserializer fills through
    /// <see cref="WritableSpan"/>. The receiver owns its only reference.
    /// </summary>
    public static PooledBuffer RentReceived(int length) =>
        new(BytePool.Instance.Rent(Math.Max(length, 1)), length, received: true);

    /// <summary>The written bytes, for the single owner to patch before the buffer is shared.</summary>
    public Span<byte> WritableSpan => Array.AsSpan(0, _length);

    /// <summary>Adds a reference.</summary>
    /// <exception cref="ObjectDisposedException">The last reference has been released.</exception>
    public PooledBuffer Retain()
    {
        int references = Volatile.Read(ref _references);
        while (true)
        {
            ObjectDisposedException.ThrowIf(references <= 0, this);
            int seen = Interlocked.CompareExchange(ref _references, references + 1, references);
            if (seen == references)
                return this;
            references = seen;
        }
    }

    /// <summary>Releases a reference. The last release returns the array to the pool.</summary>
    /// <exception cref="ObjectDisposedException">All references have already been released.</exception>
    public void Release()
    {
        int left = Interlocked.Decrement(ref _references);
        if (left == 0)
        {
            byte[] array = _array;
            _array = [];
            _length = 0;
            BytePool.Instance.Return(array);
        }
        else if (left < 0)
        {
            throw new ObjectDisposedException(nameof(PooledBuffer), "Released more often than retained.");
        }
    }

    /// <summary>Transfers the caller's reference to the receiver. See the remarks on <see cref="PooledBuffer"/>.</summary>
    public PooledBuffer HandOver()
    {
        IsHandedOver = true;
        return this;
    }

    /// <summary>Releases the receiver's reference, if it has one. See the remarks on <see cref="PooledBuffer"/>.</summary>
    public void ReleaseReceived()
    {
        if (IsReceived || IsHandedOver)
            Release();
    }

    /// <inheritdoc/>
    public void Advance(int count)
    {
        if ((uint)count > (uint)(_array.Length - _length))
            ThrowInvalidCount(count);
        _length += count;
    }

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureCapacity(sizeHint);
        return _array.AsMemory(_length);
    }

    /// <inheritdoc/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureCapacity(sizeHint);
        return _array.AsSpan(_length);
    }

    /// <summary>Appends <paramref name="bytes"/>, growing if needed.</summary>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(GetSpan(bytes.Length));
        _length += bytes.Length;
    }

    /// <summary>Discards everything after the first <paramref name="length"/> bytes.</summary>
    public void Truncate(int length)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(length, _length);
        _length = length;
    }

    /// <summary>Empties the buffer for reuse if the caller holds the only reference.</summary>
    /// <returns>False if the buffer is shared. It is then unchanged, and the caller must still release it.</returns>
    public bool TryClear()
    {
        if (Volatile.Read(ref _references) != 1)
            return false;
        _length = 0;
        return true;
    }

    /// <summary>A released buffer has no capacity, so only <see cref="Grow"/> has to check for one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void EnsureCapacity(int sizeHint)
    {
        int needed = Math.Max(sizeHint, 1);
        if (_array.Length - _length < needed)
            Grow(needed);
    }

    private void ThrowInvalidCount(int count) =>
        throw new ArgumentOutOfRangeException(nameof(count), count, $"The count must be from 0 to {Array.Length - _length}.");

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Grow(int needed)
    {
        int size = (int)Math.Min(Math.Max((long)_length + needed, 2L * Array.Length), System.Array.MaxLength);
        byte[] larger = BytePool.Instance.Rent(size);
        _array.AsSpan(0, _length).CopyTo(larger);
        BytePool.Instance.Return(_array);
        _array = larger;
    }
}
