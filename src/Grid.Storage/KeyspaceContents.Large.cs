using Grid.Formats.Mutations;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <content>Changes strings in dedicated arrays without copying them.</content>
internal sealed partial class KeyspaceContents
{
    /// <summary>Patches a string whose new <paramref name="length"/> needs a dedicated array, in place if its array allows that.</summary>
    /// <remarks>A string that outgrows its array gets spare capacity, so that appending takes amortized constant time.</remarks>
    public void PatchLarge(in SlotPlace place, ReadOnlySpan<byte> patch, int length, long expiry, ulong version)
    {
        ulong address = place.Address;
        var old = new Record(ref Heap.At(address));
        (int oldLength, int withExpiry) = (old.ValueLength, (expiry != 0 ? 1 : 0) - (old.HasExpiry ? 1 : 0));
        int bytes = Record.LargeLength(old.KeyLength, length);
        if (old.IsLarge && Heap.CanReuseLarge(address, bytes))
        {
            Index.Enter(place);
            StringPart.Apply(patch, Record.ResizeLarge(Heap.LargeAt(address), length, expiry, version), oldLength);
            Index.Exit(place);
        }
        else
        {
            byte[] array = Heap.AllocateLarge(length > oldLength ? bytes + (bytes / 8) : bytes, out address);
            Record.WriteLarge(array, old.Key, old.Value, expiry, version);
            StringPart.Apply(patch, Record.ResizeLarge(array, length, expiry, version), oldLength);
            Supplant(place, place.Address, address);
        }

        NoteLargeExpiry(address, expiry);
        Count(length - oldLength, withExpiry);
    }

    /// <summary>Adds an entry that is not in the index, with the array of a moving string that has room for the key.</summary>
    public void InsertMoved(ReadOnlySpan<byte> key, ulong hash, in SlotPlace place, MovingString moving, long expiry, ulong version)
    {
        ulong address = Adopt(key, moving, expiry, version);
        try
        {
            Index.Insert(hash, address, place);
        }
        catch (OutOfMemoryException)
        {
            // The move keeps the array, and is repeated.
            Heap.Free(address);
            throw;
        }

        KeyBytes += key.Length;
        Count(moving.Value.Length, expiry != 0 ? 1 : 0);
    }

    /// <summary>Replaces an entry's record with the array of a moving string that has room for the key.</summary>
    public void OverwriteMoved(ReadOnlySpan<byte> key, in SlotPlace place, MovingString moving, long expiry, ulong version)
    {
        ulong address = Adopt(key, moving, expiry, version);
        var old = new Record(ref Heap.At(place.Address));
        Count(moving.Value.Length - old.ValueLength, (expiry != 0 ? 1 : 0) - (old.HasExpiry ? 1 : 0));
        Supplant(place, place.Address, address);
    }

    /// <summary>No index refers to the array, so a concurrent reader that still has it will discard what it reads.</summary>
    private ulong Adopt(ReadOnlySpan<byte> key, MovingString moving, long expiry, ulong version)
    {
        Record.WriteLargeKey(moving.Array, key);
        Record.WriteLargeStamp(moving.Array, expiry, version);
        ulong address = Heap.AddLarge(moving.Array, moving.IsShared);
        NoteLargeExpiry(address, expiry);
        return address;
    }
}
