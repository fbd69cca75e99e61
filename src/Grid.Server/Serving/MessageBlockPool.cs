using System.Buffers;
using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Serving;

/// <summary>Provides the blocks in which Orleans serializes messages, as small arrays that the garbage collector can move.</summary>
/// <remarks>
/// Orleans' own pool pins arrays of 128 KiB on the large object heap, and never frees them. One that it allocates during a load lies among
/// the large values. After those are removed, it keeps the free memory before it resident: up to 32 MiB for each array. Thread-safe.
/// </remarks>
internal sealed class MessageBlockPool : MemoryPool<byte>
{
    /// <summary>The size of Orleans' own blocks.</summary>
    public const int BlockBytes = 4096;

    public const int MaxFreeBlocks = 512;

    private readonly ConcurrentQueue<Block> _free = new();
    private int _freeCount;

    public override int MaxBufferSize => BlockBytes;

    /// <summary>Replaces Orleans' pool. Call this after Orleans has added its services.</summary>
    /// <remarks>Orleans has no option for this. If a later version names its pool differently, it keeps that pool, and a test fails.</remarks>
    public static void AddTo(IServiceCollection services)
    {
        Type? holder = services.FirstOrDefault(static service => service.ServiceType.Name == "SharedMemoryPool")?.ServiceType;
        FieldInfo? pool = holder?.GetField("<Pool>k__BackingField", BindingFlags.NonPublic | BindingFlags.Instance);
        if (holder is null || pool?.FieldType != typeof(MemoryPool<byte>))
            return;
        object instance = Activator.CreateInstance(holder)!;
        pool.SetValue(instance, new MessageBlockPool());
        services.AddSingleton(holder, instance);
    }

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
        if (!_free.TryDequeue(out Block? block))
            return new Block(this);
        Interlocked.Decrement(ref _freeCount);
        return block;
    }

    protected override void Dispose(bool disposing) => _free.Clear();

    private void Return(Block block)
    {
        // Concurrent returns can each exceed the limit by one block.
        if (Volatile.Read(ref _freeCount) >= MaxFreeBlocks)
            return;
        Interlocked.Increment(ref _freeCount);
        _free.Enqueue(block);
    }

    private sealed class Block(MessageBlockPool pool) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = new byte[BlockBytes];

        public void Dispose() => pool.Return(this);
    }
}
