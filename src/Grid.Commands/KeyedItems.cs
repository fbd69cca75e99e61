using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <summary>The operations that hashes and sets share, because their item keys are the user's fields or members.</summary>
internal static class KeyedItems
{
    /// <summary>Adds or replaces the items of a command, whose keys can repeat. Returns the number of new keys.</summary>
    /// <param name="context">The command's context.</param>
    /// <param name="items">The collection.</param>
    /// <param name="arguments">The keys, each followed by its value if there are values.</param>
    /// <param name="hasValues">False if the values are empty.</param>
    public static int Put(CommandContext context, Collection items, CommandArguments arguments, bool hasValues)
    {
        int stride = hasValues ? 2 : 1;
        int count = hasValues ? arguments.Count / 2 : arguments.Count;
        NewKeys? newKeys = context.Transaction.Scratch.NewKeys(count);
        ReadOnlySpan<int> sorted = newKeys is null ? [] : newKeys.Collect(new ItemSearch(items), arguments, count, stride);
        int added = 0;
        for (int i = 0; i < count; i++)
        {
            // The sorted keys are the command's first ones, and their ranks are already known.
            bool isSorted = i < sorted.Length;
            int index = isSorted ? sorted[i] : i;
            long rank = isSorted ? newKeys!.RankOf(index) + added : 0;
            ReadOnlySpan<byte> key = arguments[index * stride];
            ReadOnlySpan<byte> value = hasValues ? arguments[(index * stride) + 1] : [];
            if (isSorted || !items.Find(key, out rank))
            {
                items.Insert(rank, key, value);
                added++;
            }
            else if (hasValues)
            {
                // An equal value is written too: as with a string, every set gives a new version and notifies watchers.
                items.Replace(rank, value);
            }
        }

        return added;
    }

    /// <summary>Removes the items with some keys, which can repeat, and returns how many there were.</summary>
    public static int Remove(CommandContext context, Collection? items, CommandArguments keys)
    {
        if (items is null)
            return 0;
        PooledList<long> ranks = context.Transaction.Scratch.Ranks();
        for (int i = 0; i < keys.Count; i++)
        {
            if (items.Find(keys[i], out long rank))
                ranks.Add(rank);
        }

        long before = items.Count;
        items.RemoveAll(ranks.Span);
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
