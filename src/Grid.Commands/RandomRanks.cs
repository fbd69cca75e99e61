using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <summary>Chooses elements of a collection uniformly at random.</summary>
internal static class RandomRanks
{
    /// <summary>The maximum number of random choices by one command.</summary>
    public const int MaxChoices = 1_000_000;

    /// <summary>Parses <c>count [keyword]</c> after the key, where the keyword asks for pairs.</summary>
    public static (long Count, bool WithPairs) ParseCount(CommandArguments arguments, ReadOnlySpan<byte> keyword)
    {
        long count = arguments.Negatable(2);
        bool withPairs = arguments.Count == 4 && arguments.Is(3, keyword);
        if (arguments.Count > 3 && !withPairs)
            throw CommandException.Syntax();
        return withPairs && Math.Abs(count) > long.MaxValue / 2 ? throw new CommandException("ERR value is out of range") : (count, withPairs);
    }

    /// <summary>Returns up to <paramref name="count"/> distinct ranks or, if it is negative, that many ranks that can repeat.</summary>
    /// <returns>The list of the transaction's <see cref="Scratch"/>.</returns>
    public static PooledList<long> Choose(CommandContext context, long length, long count)
    {
        PooledList<long> ranks = context.Transaction.Scratch.Ranks();
        long choices = length == 0 ? 0 : count < 0 ? -count : Math.Min(count, length);
        if (choices > MaxChoices)
            throw new CommandException($"ERR value is out of range, a command can choose at most {MaxChoices} random elements");
        if (count < 0 || choices == 1)
        {
            while (ranks.Count < choices)
                ranks.Add(context.NextRandom(length));
            return ranks;
        }

        // A Fisher-Yates shuffle of the first ranks, which records only the positions that it has changed.
        Dictionary<long, long> moved = new((int)choices);
        for (long position = 0; position < choices; position++)
        {
            long chosen = position + context.NextRandom(length - position);
            ranks.Add(moved.GetValueOrDefault(chosen, chosen));
            moved[chosen] = moved.GetValueOrDefault(position, position);
        }

        return ranks;
    }
}
