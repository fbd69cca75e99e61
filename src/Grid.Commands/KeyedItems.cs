using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <summary>The operations that hashes and sets share, because their item keys are the user's fields or members.</summary>
internal static class KeyedItems
{
    /// <summary>Inserts the items of a command that has many, up to the first key that exists or repeats. Returns their number.</summary>
    /// <param name="context">The command's context.</param>
    /// <param name="items">The collection.</param>
    /// <param name="arguments">The keys, each followed by its value if there are values.</param>
    /// <param name="hasValues">False if the values are empty.</param>
    public static int InsertLeading(CommandContext context, Collection items, CommandArguments arguments, bool hasValues)
    {
        int stride = hasValues ? 2 : 1;
        if (arguments.Count < stride * NewKeys.MinKeys)
            return 0;
        NewKeys keys = context.Transaction.Scratch.NewKeys();
        int inserted = 0;
        foreach (int key in keys.Collect(new ItemSearch(items), arguments, arguments.Count / stride, stride))
            items.Insert(keys.RankOf(key) + inserted++, arguments[key * stride], hasValues ? arguments[(key * stride) + 1] : []);
        return inserted;
    }

    /// <summary>Removes the items with some keys, which can repeat, and returns how many there were.</summary>
    public static int Remove(CommandContext context, Collection? items, CommandArguments keys)
    {
        if (items is null)
            return 0;
        List<long> ranks = context.Transaction.Scratch.Ranks();
        for (int i = 0; i < keys.Count; i++)
        {
            if (items.Find(keys[i], out long rank))
                ranks.Add(rank);
        }

        long before = items.Count;
        items.RemoveAll(ranks);
        return (int)(before - items.Count);
    }

    /// <summary>Replies with a random key, or with null if there is no collection.</summary>
    /// <returns>The key's rank, or -1.</returns>
    public static long ReplyWithRandomKey(CommandContext context, Collection? items)
    {
        if (items is null)
        {
            context.Reply.Null();
            return -1;
        }

        long rank = context.NextRandom(items.Count);
        context.Reply.Bulk(items[rank].Key);
        return rank;
    }

    private readonly struct ItemSearch(Collection items) : IKeySearch
    {
        public bool Find(ReadOnlySpan<byte> key, out long rank) => items.Find(key, out rank);
    }
}
