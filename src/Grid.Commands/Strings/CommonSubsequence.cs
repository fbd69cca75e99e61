using System.Runtime.InteropServices;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Strings;

/// <summary>The <c>LCS</c> command, which finds the longest common subsequence of two strings.</summary>
internal static class CommonSubsequence
{
    /// <summary>The limit on the table's size. The shorter string then has under 4,096 bytes, so every length fits in 16 bits.</summary>
    private const int MaxCells = 1 << 24;

    public static void Run(CommandContext context, CommandArguments arguments)
    {
        Entry first = context.Open(arguments[1]), second = context.Open(arguments[2]);
        if (first.Type is not (null or EntryType.String) || second.Type is not (null or EntryType.String))
            throw new CommandException("ERR The specified keys must contain string values");
        (bool wantsLength, bool wantsIndexes, bool withLengths, long minLength) = (false, false, false, 0);
        for (int i = 3; i < arguments.Count; i++)
        {
            if (arguments.Is(i, "LEN"u8))
                wantsLength = true;
            else if (arguments.Is(i, "IDX"u8))
                wantsIndexes = true;
            else if (arguments.Is(i, "WITHMATCHLEN"u8))
                withLengths = true;
            else
                minLength = arguments.IsOption(i, "MINMATCHLEN"u8) ? arguments.Integer(++i) : throw CommandException.Syntax();
        }

        if (wantsLength && wantsIndexes)
            throw new CommandException("ERR If you want both the length and indexes, please just use IDX.");
        ReadOnlySpan<byte> left = StringCommands.ValueOf(first);
        List<Match> matches = FindMatches(context.Transaction, left, StringCommands.ValueOf(second));
        int length = matches.Sum(static match => match.Length);
        if (wantsLength)
            context.Reply.Integer(length);
        else if (wantsIndexes)
            WriteIndexes(context.Reply, matches.FindAll(match => match.Length >= minLength), withLengths, length);
        else
            context.Reply.Bulk(Concatenate(left, matches, length));
    }

    /// <summary>Returns the contiguous parts of the subsequence, from last to first.</summary>
    private static List<Match> FindMatches(Transaction transaction, ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        int width = right.Length + 1;
        long cells = (left.Length + 1L) * width;
        if (cells > MaxCells)
            throw new CommandException($"ERR the strings are too long for LCS: the product of their lengths must be under {MaxCells}");
        transaction.Spend(cells / 4);

        // A cell holds the length of the longest common subsequence of two prefixes.
        Span<ushort> table = MemoryMarshal.Cast<byte, ushort>(transaction.Scratch.Filled((int)cells * sizeof(ushort), 0));
        for (int i = 1; i <= left.Length; i++)
        {
            Span<ushort> above = table.Slice((i - 1) * width, width), row = table.Slice(i * width, width);
            for (int j = 1; j < width; j++)
                row[j] = left[i - 1] == right[j - 1] ? (ushort)(above[j - 1] + 1) : Math.Max(above[j], row[j - 1]);
        }

        List<Match> matches = [];
        for (int i = left.Length, j = right.Length; i > 0 && j > 0;)
        {
            int end = i;
            while (i > 0 && j > 0 && left[i - 1] == right[j - 1])
                (i, j) = (i - 1, j - 1);
            if (i < end)
                matches.Add(new Match(i, j, end - i));
            else if (table[((i - 1) * width) + j] > table[(i * width) + j - 1])
                i--;
            else
                j--;
        }

        return matches;
    }

    private static byte[] Concatenate(ReadOnlySpan<byte> left, List<Match> matches, int length)
    {
        byte[] text = new byte[length];
        foreach (Match match in matches)
            left.Slice(match.Left, match.Length).CopyTo(text.AsSpan(length -= match.Length));
        return text;
    }

    private static void WriteIndexes(RespWriter reply, List<Match> matches, bool withLengths, int length)
    {
        reply.Map(2);
        reply.Bulk("matches"u8);
        reply.Array(matches.Count);
        foreach (Match match in matches)
        {
            reply.Array(withLengths ? 3 : 2);
            foreach (int start in (ReadOnlySpan<int>)[match.Left, match.Right])
            {
                reply.Array(2);
                reply.Integer(start);
                reply.Integer(start + match.Length - 1);
            }

            if (withLengths)
                reply.Integer(match.Length);
        }

        reply.Bulk("len"u8);
        reply.Integer(length);
    }

    private readonly record struct Match(int Left, int Right, int Length);
}
