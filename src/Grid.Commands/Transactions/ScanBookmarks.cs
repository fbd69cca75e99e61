using System.Diagnostics.CodeAnalysis;
using Grid.Storage;
using Grid.Storage.Retention;

namespace Grid.Commands.Transactions;

/// <summary>Remembers the item key at which each unfinished scan of a collection continues, because a cursor is too short to hold it.</summary>
/// <remarks>
/// This is a bounded cache on the primary, and a scan is complete without it. A bookmark is removed when it is used, so only abandoned scans
/// accumulate.
/// </remarks>
internal sealed class ScanBookmarks(ShardStore store)
{
    /// <summary>The number of other bookmarks that can be added before one is forgotten, if the silo's budget allows it.</summary>
    public const int GenerationEntries = 1900;

    private const int ArrayHeaderBytes = 24;

    private readonly GenerationalCache<(ulong Entry, long Cursor), (byte[] Key, int Scans)> _bookmarks =
        new(store, store.Memory.Retained.Scans, GenerationEntries) { SizeOf = static bookmark => ArrayHeaderBytes + bookmark.Key.Length };

    /// <summary>Remembers where a scan of the entry with a key hash continues.</summary>
    public void Add(ulong entry, long cursor, ReadOnlySpan<byte> key)
    {
        // Concurrent scans can reach the same cursor. If their keys differ, the lower one skips nothing for either of them.
        bool isShared = _bookmarks.Remove((entry, cursor), out (byte[] Key, int Scans) shared);
        byte[] lowest = isShared && key.SequenceCompareTo(shared.Key) >= 0 ? shared.Key : key.ToArray();
        _bookmarks.MakeRoom();
        _bookmarks.Set((entry, cursor), (lowest, shared.Scans + 1));
    }

    /// <summary>Gets a bookmark, and forgets it unless another scan has the same one.</summary>
    public bool TryTake(ulong entry, long cursor, [NotNullWhen(true)] out byte[]? key)
    {
        bool isFound = _bookmarks.Remove((entry, cursor), out (byte[] Key, int Scans) bookmark);
        key = bookmark.Key;
        if (bookmark.Scans > 1)
            _bookmarks.Set((entry, cursor), (key, bookmark.Scans - 1));
        return isFound;
    }
}
