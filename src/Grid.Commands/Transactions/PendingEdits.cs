using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Commands.Transactions;

/// <summary>The state of a key after the edits in <see cref="PendingEdits"/>.</summary>
internal enum EditedKey
{
    Missing,

    /// <summary>It has its stored item, although at another rank.</summary>
    Stored,

    /// <summary>An edit has inserted it or replaced its value.</summary>
    Written,
}

/// <summary>
/// The first few edits of a collection. They correct the result of a search in the stored items, so that a call that alternates between
/// searching and writing needs no draft.
/// </summary>
internal sealed class PendingEdits
{
    /// <summary>Enough to give 32 members of a sorted set new scores.</summary>
    public const int MaxEdits = 96;

    private const int InitialCapacity = 4;

    private Edit[] _edits = [];
    private int _count;

    /// <summary>Whether these edits are the only difference between the stored items and the current ones.</summary>
    public bool IsComplete { get; set; }

    /// <summary>Starts on a collection without edits.</summary>
    public void Reset()
    {
        _count = 0;
        IsComplete = true;
    }

    /// <param name="edit">The next edit.</param>
    /// <param name="position">Its position in the encoded edits.</param>
    public void Add(in ItemEdit edit, int position)
    {
        IsComplete &= _count < MaxEdits;
        if (!IsComplete)
            return;
        if (_count == _edits.Length)
            Array.Resize(ref _edits, Math.Clamp(4 * _count, InitialCapacity, MaxEdits));
        _edits[_count++] = edit.Kind switch
        {
            ItemEditKind.Insert => new Edit(edit.Rank, Width: 1, Growth: 1, position),
            ItemEditKind.Replace => new Edit(edit.Rank, Width: 1, Growth: 0, position),
            _ => new Edit(edit.Rank, edit.Count, -edit.Count, position),
        };
    }

    /// <summary>Follows a key through the edits.</summary>
    /// <param name="key">The key.</param>
    /// <param name="isStored">Whether the stored items have it.</param>
    /// <param name="encoded">The encoded edits.</param>
    /// <param name="rank">The number of lower keys among the stored items, which is changed to that among the current ones.</param>
    public EditedKey Follow(ReadOnlySpan<byte> key, bool isStored, ReadOnlySpan<byte> encoded, ref long rank)
    {
        EditedKey state = isStored ? EditedKey.Stored : EditedKey.Missing;
        long current = rank;
        for (int next = SkipOthers(0, ref current); next < _count; next = SkipOthers(next + 1, ref current))
        {
            ref readonly Edit edit = ref _edits[next];
            if (edit.Growth < 0)
            {
                current = edit.Rank;
                state = EditedKey.Missing;
            }
            else if (edit.Growth == 0)
            {
                state = state == EditedKey.Missing ? state : EditedKey.Written;
            }
            else
            {
                int order = CompareInserted(encoded[edit.Position..], key);
                current += order < 0 ? 1 : 0;
                state = order == 0 ? EditedKey.Written : state;
            }
        }

        rank = current;
        return state;
    }

    /// <summary>Moves a rank past the edits that don't affect it, and returns the index of the first one that does.</summary>
    /// <remarks>This loop has its own method so that its variables stay in registers.</remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private int SkipOthers(int first, ref long rank)
    {
        long current = rank;
        ReadOnlySpan<Edit> edits = _edits.AsSpan(first, _count - first);
        int skipped = 0;
        foreach (ref readonly Edit edit in edits)
        {
            if ((ulong)(current - edit.Rank) < (ulong)edit.Width)
                break;

            // A branch on the side of the edit would be mispredicted half the time.
            current += edit.Growth & ((edit.Rank - current) >> 63);
            skipped++;
        }

        rank = current;
        return first + skipped;
    }

    private static int CompareInserted(ReadOnlySpan<byte> insert, ReadOnlySpan<byte> key)
    {
        SpanReader reader = new(insert);
        return ItemEdit.Read(ref reader).Item.Key.SequenceCompareTo(key);
    }

    /// <param name="Rank">The first rank that it affects.</param>
    /// <param name="Width">The number of ranks that it affects.</param>
    /// <param name="Growth">The change in the number of items.</param>
    /// <param name="Position">Its position in the encoded edits.</param>
    private readonly record struct Edit(long Rank, long Width, long Growth, int Position);
}
