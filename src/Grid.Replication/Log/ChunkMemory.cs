using Grid.Formats.Buffers;
using Grid.Storage;

namespace Grid.Replication.Log;

/// <summary>The memory of a <see cref="LogChunk"/>: a block of the page pool, or an array for a larger mutation.</summary>
/// <param name="Buffer">The bytes.</param>
/// <param name="Block">The page pool's block handle, or 0 for an array.</param>
internal readonly record struct ChunkMemory(ArraySegment<byte> Buffer, ulong Block)
{
    /// <summary>Rents at least a block, and charges it to the pool's budget.</summary>
    public static ChunkMemory Rent(PagePool? pages, int minBytes)
    {
        ArraySegment<byte> buffer;
        ulong block = 0;
        if (pages is not null && minBytes <= PagePool.BlockBytes)
        {
            block = pages.RentBlock(out buffer);
        }
        else
        {
            buffer = BytePool.Instance.Rent(Math.Max(minBytes, PagePool.BlockBytes));
            pages?.Memory.Take(buffer.Count);
        }

        pages?.Memory.CountLogBytes(buffer.Count);
        return new ChunkMemory(buffer, block);
    }

    /// <summary>Returns the memory to the pool that it was rented from.</summary>
    public void Return(PagePool? pages)
    {
        pages?.Memory.CountLogBytes(-Buffer.Count);
        if (Block != 0)
        {
            pages!.ReturnBlock(Block);
            return;
        }

        pages?.Memory.Take(-Buffer.Count);
        BytePool.Instance.Return(Buffer.Array!);
    }
}
