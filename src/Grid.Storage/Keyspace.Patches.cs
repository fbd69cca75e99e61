using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Storage.Index;
using Grid.Storage.Pages;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Changes to parts of a string.</summary>
public sealed partial class Keyspace
{
    /// <summary>Applies a patch to a string, and sets its expiry and version. If it runs out of memory, nothing changes.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="patch">The <see cref="StringPart"/> records.</param>
    /// <param name="expiryMs">The expiry in Unix milliseconds, or 0 for never.</param>
    /// <param name="version">The mutation's version, greater than all earlier ones.</param>
    /// <exception cref="MalformedException">The patch does not match the entry, so the log does not belong to this copy.</exception>
    internal void Patch(ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> patch, long expiryMs, ulong version)
    {
        _limits.Check(key, [], expiryMs);
        if (_contents is not { } contents
            || !contents.Index.Locate(key, hash, out SlotPlace place)
            || new Record(ref contents.Heap.At(place.Address)) is not { IsCollection: false } old)
        {
            throw new MalformedException("A patch refers to a string that this copy does not have.");
        }

        int length = StringPart.LengthAfter(patch, old.ValueLength, _limits.MaxValueBytes);
        if (!Record.NeedsArray(key.Length, length))
        {
            Span<byte> value = stackalloc byte[Math.Min(length, SizeClasses.SlotBytesMax)];
            old.Value.CopyTo(value);
            StringPart.Apply(patch, value, old.ValueLength);
            Set(key, hash, value, expiryMs, version);
            return;
        }

        _indexes?.BeforeChange(key, hash);
        if (_store.HasSnapshots)
            _store.KeepForSnapshots(this, contents, hash, place.Address);
        contents.PatchLarge(place, patch, length, expiryMs, version);
        _indexes?.AfterChange(key, hash);
        AfterMutation(contents, version);
    }
}
