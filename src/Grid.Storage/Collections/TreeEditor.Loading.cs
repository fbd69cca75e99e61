using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <content>Fills a tree with items that are in order.</content>
internal sealed unsafe partial class TreeEditor
{
    /// <summary>Appends serialized items, a leaf at a time. If it runs out of memory, the tree is valid and has some of them.</summary>
    public void Append(ref Tree tree, ReadOnlySpan<byte> items)
    {
        Span<Cell> cells = stackalloc Cell[Node.MaxCells];
        fixed (byte* pinned = items)
        {
            for (SpanReader reader = new(new ReadOnlySpan<byte>(pinned, items.Length)); reader.Remaining > 0;)
            {
                if (tree.Coding == TreeCoding.SharedMembers && TryAppendSharedLeaf(ref tree, ref reader, cells))
                    continue;
                heap.Reserve(tree);
                SpanReader next = reader;
                int count = ReadLeaf(tree, ref next, cells);
                if (count > 0 && (tree.Count == 0 || next.Position - reader.Position >= MaxLeafBytes / 4))
                {
                    AppendLeaf(ref tree, cells[..count]);
                    reader = next;
                    continue;
                }

                // These items are too few for a leaf of their own, or one of them needs a blob.
                for (count = Math.Max(count, 1); count > 0; count--)
                {
                    heap.Reserve(tree);
                    Insert(ref tree, tree.Count, Item.Read(ref reader));
                }
            }
        }
    }

    /// <summary>Appends the next items as a leaf if enough of them are of one kind and have shared members.</summary>
    private bool TryAppendSharedLeaf(ref Tree tree, scoped ref SpanReader reader, scoped Span<Cell> cells)
    {
        int count = CountShared(reader);
        if (count < SharedMembers.MaxLeafCells / 4)
            return false;
        tree.HasCodedItems = true;
        ushort* hashedTags = stackalloc ushort[count];
        int retained = 0;
        try
        {
            // These references free the new members if the memory runs out before the leaf exists.
            long memberBytes = 0;
            for (; retained < count; retained++)
            {
                Item item = Item.Read(ref reader);
                int number = ShareMember(ref tree, tree.Count, item);
                _blobs.Retain(number);
                cells[retained] = SharedMembers.CellOf(item, number, hashedTags + retained);
                memberBytes += _blobs.BytesOf(number);
            }

            heap.Reserve(tree);
            AppendLeaf(ref tree, cells[..count]);
            tree.Bytes += memberBytes;
            return true;
        }
        finally
        {
            foreach (ref readonly Cell cell in cells[..retained])
                _blobs.Members.Release(cell.Blob);
        }
    }

    /// <summary>Counts the items for one leaf. Score items refer to the members of earlier leaves, so the kinds are not mixed.</summary>
    private static int CountShared(SpanReader reader)
    {
        int count = 0;
        for (int tag = 0; reader.Remaining > 0 && count < SharedMembers.MaxLeafCells; count++)
        {
            Item item = Item.Read(ref reader);
            if (!SharedMembers.CanShare(item) || (count > 0 && item.Key[0] != tag))
                break;
            tag = item.Key[0];
        }

        return count;
    }

    /// <summary>Reads items until a leaf is full or an item needs a blob, and returns their number.</summary>
    private static int ReadLeaf(in Tree tree, scoped ref SpanReader reader, scoped Span<Cell> cells)
    {
        int count = 0;
        bool isUniform = true;
        for (int end = reader.Position + MaxLeafBytes - Node.EmptyBytes; reader.Remaining > 0 && count < cells.Length; count++)
        {
            SpanReader next = reader;
            Item item = Item.Read(ref next);

            // Short, uncoded items of one size need no tables in a leaf, so their two length bytes do not count.
            isUniform &= count == 0
                ? (item.Key.Length | item.Value.Length) < 0x80
                : item.Key.Length == cells[0].Key.Length && item.Value.Length == cells[0].Value.Length;
            isUniform = isUniform && !ValueCoding.IsNeeded(tree.Coding, item.Value);
            if (next.Position - (isUniform ? 2 * (count + 1) : 0) > end || Cell.NeedsBlob(item) || tree.Shares(item))
                break;
            cells[count] = new Cell(item.Key, item.Value);
            reader = next;
        }

        return count;
    }

    private void AppendLeaf(ref Tree tree, Span<Cell> cells)
    {
        // A coded value is not longer than its serialized item.
        Span<byte> buffer = stackalloc byte[MaxLeafBytes];
        for (int index = 0; tree.Coding != TreeCoding.None && index < cells.Length; index++)
        {
            if (!ValueCoding.IsNeeded(tree.Coding, cells[index].Value))
                continue;
            cells[index] = new Cell(cells[index].Key, ValueCoding.Encode(tree.Coding, cells[index].Value, buffer));
            buffer = buffer[cells[index].Value.Length..];
            tree.HasCodedItems = true;
        }

        Descend(ref tree, tree.Count);
        AddItems(ref tree, 0, cells.Length);
        Node last = RemoveSlack(ref tree, _path[0].Node);
        Node leaf = CreateNode(ref tree, 0, cells);
        if (last.Count > 0)
        {
            LinkSiblings(ref tree, last, leaf);
            return;
        }

        // Only a root can be empty.
        ReleaseNode(ref tree, last);
        tree.Root = leaf.Id;
    }
}
