using Grid.Formats.Collections;

namespace Grid.Commands.Transactions;

/// <summary>
/// The keys of a collection's first few inserts. They correct the rank of a search in the stored items, so that a command that alternates
/// between searching and inserting needs no draft.
/// </summary>
internal sealed class InsertedKeys
{
    private const int MaxKeys = 32;
    private const int MaxBytes = 1024;

    private byte[]? _bytes;
    private int[]? _ends;
    private int _count;

    /// <summary>Whether these keys are the only difference between the stored keys and the current ones.</summary>
    public bool IsComplete { get; set; }

    /// <summary>Starts on a collection without edits.</summary>
    public void Reset()
    {
        _count = 0;
        IsComplete = true;
    }

    public void Add(in ItemEdit edit)
    {
        if (!IsComplete || edit.Kind == ItemEditKind.Replace)
            return;
        ReadOnlySpan<byte> key = edit.Item.Key;
        int start = _count == 0 ? 0 : _ends![_count - 1];

        // A removal has no key, and neither has an element of a list.
        IsComplete = !key.IsEmpty && _count < MaxKeys && key.Length <= MaxBytes - start;
        if (!IsComplete)
            return;
        key.CopyTo((_bytes ??= new byte[MaxBytes]).AsSpan(start));
        (_ends ??= new int[MaxKeys])[_count++] = start + key.Length;
    }

    /// <summary>Returns the number of inserted keys that are lower than <paramref name="key"/>, and whether one is equal to it.</summary>
    public int CountBelow(ReadOnlySpan<byte> key, out bool isInserted)
    {
        isInserted = false;
        int below = 0;
        for (int i = 0, start = 0; i < _count; start = _ends![i++])
        {
            int order = _bytes.AsSpan(start.._ends![i]).SequenceCompareTo(key);
            below += order < 0 ? 1 : 0;
            isInserted |= order == 0;
        }

        return below;
    }
}
