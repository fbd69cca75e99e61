using System.Runtime.CompilerServices;
using Grid.Formats.Collections;
using static Grid.Formats.Collections.SortedSetLayout;

namespace Grid.Storage.Collections;

/// <summary>
/// The long members of sorted sets' trees. Each is stored once, in a node's slot, and the cells of its two items hold only the start of
/// their keys and their values. Each cell that refers to a member holds one reference to it.
/// </summary>
/// <remarks>
/// A member's blob number is the negated ID of its slot. The slot has the first 8 bytes of a <see cref="NodeHeader"/>, the number of
/// references in 4 bytes, and the member.
/// </remarks>
internal sealed unsafe class SharedMembers(NodeSlots slots)
{
    /// <summary>The size of a buffer for the key of any item with a shared member.</summary>
    public const int MaxKeyBytes = ScorePrefixBytes + MaxMemberBytes;

    /// <summary>The cell limit of a leaf with shared members. A search and a copy of the leaf touch all of them.</summary>
    public const int MaxLeafCells = 32;

    /// <summary>A shorter member takes hardly more memory if it is stored twice, and is then faster to find.</summary>
    private const int MinMemberBytes = 53;

    /// <summary>Above this size, the slots are too far apart.</summary>
    private const int MaxMemberBytes = 5 << 10;

    private const int ReferencesOffset = 8;
    private const int HeaderBytes = ReferencesOffset + sizeof(int);

    /// <summary>The member that was added last for a score item, or 0. Commands insert its member item next.</summary>
    private int _awaitsMemberItem;

    public ReadOnlySpan<byte> this[int number]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get
        {
            Node slot = slots[-number];
            return new ReadOnlySpan<byte>(slot.Start + HeaderBytes, slot.Length - HeaderBytes);
        }
    }

    /// <summary>Returns whether an item of a sorted set is well-formed and has a member of a length that is shared.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool CanShare(Item item) =>
        item.Key.Length > MinMemberBytes
        && (IsMemberItem(item) ? item.Value.Length == ScoreBytes : item.Key[0] == ScoreTag && item.Value.IsEmpty)
        && MemberOf(item).Length is >= MinMemberBytes and <= MaxMemberBytes;

    /// <summary>Returns one item's half of a member's memory.</summary>
    public int BytesOf(int number) => NodeSlots.BytesOf(slots[-number]) / 2;

    /// <summary>Stores an item's member, and returns its number. The caller must then put it in a cell.</summary>
    public int Add(Item item)
    {
        ReadOnlySpan<byte> member = MemberOf(item);
        Node slot = slots.AllocateFixed(HeaderBytes + member.Length);
        slot.Header.Length = (ushort)(HeaderBytes + member.Length);
        ReferencesOf(slot) = 0;
        member.CopyTo(new Span<byte>(slot.Start + HeaderBytes, member.Length));
        _awaitsMemberItem = IsMemberItem(item) ? 0 : -slot.Id;
        return -slot.Id;
    }

    /// <summary>Returns the number of a member item's member if it has just been added for the score item, and otherwise 0.</summary>
    public int TakeAwaited(Item item)
    {
        int number = _awaitsMemberItem;
        _awaitsMemberItem = 0;
        return number != 0 && IsMemberItem(item) && this[number].SequenceEqual(MemberOf(item)) ? number : 0;
    }

    public void Retain(int number) => ReferencesOf(slots[-number])++;

    public void Release(int number)
    {
        Node slot = slots[-number];
        if (--ReferencesOf(slot) > 0)
            return;
        if (number == _awaitsMemberItem)
            _awaitsMemberItem = 0;
        slots.Free(slot);
    }

    public void Prefetch(int number) => CacheHints.Prefetch(slots[-number].Start, lines: 2);

    private static ref int ReferencesOf(Node slot) => ref *(int*)(slot.Start + ReferencesOffset);
}
