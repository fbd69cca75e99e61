using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Server.Backups;

/// <summary>A part of an edited collection: a range of its original items, or one inserted item.</summary>
/// <param name="First">The original rank of the range's first item.</param>
/// <param name="Count">The number of items.</param>
/// <param name="Key">The key of an inserted item, or null for original items.</param>
/// <param name="Value">The value of an inserted item, the replacement for the value of one original item, or null.</param>
internal readonly record struct ItemRun(long First, long Count, byte[]? Key, byte[]? Value);

/// <summary>
/// The net effect of edits on a collection whose items have not been read yet. Its size depends only on the edits, so a large collection
/// can be streamed through it.
/// </summary>
/// <remarks>The runs are in a treap that is ordered by position, so an edit takes logarithmic time. Not thread-safe.</remarks>
internal sealed class EditedItems
{
    /// <summary>Stands for the original length, which is not known. The last original run always ends here.</summary>
    public const long OpenEnd = 1L << 60;

    private Node? _root;

    /// <param name="hasOriginal">False if the collection starts out empty.</param>
    public EditedItems(bool hasOriginal) => _root = hasOriginal ? new Node(new ItemRun(0, OpenEnd, null, null)) : null;

    /// <summary>Applies encoded edits.</summary>
    /// <exception cref="MalformedException">An edit is invalid.</exception>
    public void Apply(ReadOnlySpan<byte> edits)
    {
        for (SpanReader reader = new(edits); reader.Remaining > 0;)
        {
            ItemEdit edit = ItemEdit.Read(ref reader);
            if (!edit.Fits(_root?.Items ?? 0))
                throw new MalformedException($"An edit at rank {edit.Rank} does not fit its collection.");
            (Node? before, Node? rest) = Split(_root, edit.Rank);
            (Node? old, Node? after) = Split(rest, edit.Kind switch { ItemEditKind.Insert => 0, ItemEditKind.Replace => 1, _ => edit.Count });
            Node? added = edit.Kind switch
            {
                ItemEditKind.Insert => new Node(new ItemRun(0, 1, edit.Item.Key.ToArray(), edit.Item.Value.ToArray())),
                ItemEditKind.Replace => new Node(old!.Run with { Value = edit.Item.Value.ToArray() }),
                _ => null,
            };
            _root = Merge(Merge(before, added), after);
        }
    }

    /// <summary>Returns a copy that later edits of either one do not affect.</summary>
    public EditedItems Copy() => new(hasOriginal: false) { _root = _root?.Copy() };

    /// <summary>Returns the runs in order. Original runs are in their original order.</summary>
    public IEnumerable<ItemRun> Runs()
    {
        Stack<Node> parents = new();
        for (Node? node = _root; node is not null || parents.Count > 0; node = node.Right)
        {
            for (; node is not null; node = node.Left)
                parents.Push(node);
            node = parents.Pop();
            yield return node.Run;
        }
    }

    /// <summary>Splits a tree after its first <paramref name="items"/> items.</summary>
    private static (Node? Left, Node? Right) Split(Node? node, long items)
    {
        if (node is null)
            return default;
        (long before, ItemRun run) = (node.Left?.Items ?? 0, node.Run);
        if (items <= before)
        {
            (Node? left, Node? right) = Split(node.Left, items);
            return (left, node.Link(right, node.Right));
        }

        if (items >= before + run.Count)
        {
            (Node? left, Node? right) = Split(node.Right, items - before - run.Count);
            return (node.Link(node.Left, left), right);
        }

        long kept = items - before;
        return (Merge(node.Left, new Node(run with { Count = kept })),
            Merge(new Node(run with { First = run.First + kept, Count = run.Count - kept }), node.Right));
    }

    private static Node? Merge(Node? left, Node? right) =>
        left is null || right is null ? left ?? right
        : left.Priority > right.Priority ? left.Link(left.Left, Merge(left.Right, right))
        : right.Link(Merge(left, right.Left), right.Right);

    private sealed class Node(ItemRun run)
    {
        public ItemRun Run { get; } = run;

        public int Priority { get; private init; } = Random.Shared.Next();

        public Node? Left { get; private set; }

        public Node? Right { get; private set; }

        /// <summary>The number of items in this subtree.</summary>
        public long Items { get; private set; } = run.Count;

        public Node Copy() => new Node(Run) { Priority = Priority }.Link(Left?.Copy(), Right?.Copy());

        public Node Link(Node? left, Node? right)
        {
            (Left, Right, Items) = (left, right, (left?.Items ?? 0) + Run.Count + (right?.Items ?? 0));
            return this;
        }
    }
}
