using Grid.Storage.Pages;

namespace Grid.Storage;

/// <content>Allocates slabs and large arrays on the managed heap, and notices when that is exhausted.</content>
public sealed partial class PagePool
{
    /// <summary>Limits the pool's part of the managed heap, or is null if the pool may fill it.</summary>
    internal HeapGuard? Heap { get; init; }

    /// <summary>Allocates a managed array. On failure, it marks memory as exhausted so that later writes are rejected.</summary>
    internal byte[] Allocate(int length, bool pinned = false)
    {
        try
        {
            Heap?.Demand(length);
            return GC.AllocateUninitializedArray<byte>(length, pinned);
        }
        catch (OutOfMemoryException)
        {
            if (TryDropReserve())
                return Allocate(length, pinned);
            Memory.NoteExhausted();
            throw;
        }
    }

    /// <summary>
    /// Tries to allocate a slab after memory was exhausted. This can trigger an expensive collection, so call it only about every 30
    /// seconds, from a background thread.
    /// </summary>
    /// <returns>Whether memory is available again.</returns>
    public bool TryRecover()
    {
        byte[] slab;
        try
        {
            slab = MakeSlab();
        }
        catch (OutOfMemoryException)
        {
            return false;
        }

        lock (_lock)
            _freed.Add((slab, time.GetTimestamp()));
        Memory.NoteRoom();
        return true;
    }

    private byte[] MakeSlab() => Allocate(SlabArrayBytes, pinned: true);
}
