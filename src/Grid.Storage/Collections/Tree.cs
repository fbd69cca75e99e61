using System.Runtime.CompilerServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>A handle to a counted B+ tree. A copy of the handle is a read-only view for as long as the nodes are shared.</summary>
internal struct Tree
{
    /// <summary>The ID of the root.</summary>
    public int Root;

    /// <summary>The height of the root above the leaves.</summary>
    public short Level;

    public TreeCoding Coding;

    /// <summary>False if the <see cref="Coding"/> has not applied to any item yet.</summary>
    public bool HasCodedItems;

    /// <summary>The number of items.</summary>
    public long Count;

    /// <summary>The memory of the nodes and of the items' blobs.</summary>
    public long Bytes;

    /// <summary>An upper bound on <see cref="Bytes"/> if no item were coded.</summary>
    public readonly long DecodedBytes => HasCodedItems ? 2 * Bytes : Bytes;

    public readonly bool HasSharedMembers => HasCodedItems && Coding == TreeCoding.SharedMembers;

    /// <summary>Returns whether an item would refer to one of the <see cref="SharedMembers"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly bool Shares(Item item) => Coding == TreeCoding.SharedMembers && SharedMembers.CanShare(item);

    /// <summary>Returns whether the nodes of a level are too many to be in the CPU cache.</summary>
    public readonly bool IsCold(int level) => level <= 1 && Bytes > (level == 0 ? 1 << 20 : 32 << 20);
}

/// <summary>The shorter form in which a tree stores some of its items.</summary>
internal enum TreeCoding : byte
{
    None,

    /// <summary>Numeric values are marked and coded. See <see cref="ValueCoding"/>.</summary>
    SomeNumerals,

    /// <summary>Numeric values are coded, and the others are marked. See <see cref="ValueCoding"/>.</summary>
    MostlyNumerals,

    /// <summary>The two items of a sorted set's long member refer to one copy of it. See <see cref="SharedMembers"/>.</summary>
    SharedMembers,
}
