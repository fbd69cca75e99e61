using System.Text;
using Grid.Client.Commands;
using Grid.Formats.Commands;

namespace Grid.Client.Transactions;

/// <summary>A family of commands in which a result depends on little of what the earlier commands have done.</summary>
internal enum CommandFamily
{
    /// <summary>The result can depend on every earlier write to the command's keys.</summary>
    Other,

    // The result depends only on the writes to the command's members. A string and a stream's last ID count as one member.
    String,
    Hash,
    Set,
    SortedSet,
    StreamAppend,

    // The result depends only on the number of elements that the earlier commands have added or removed.
    Push,
    PopFirst,
    PopLast,
    PopLowest,
    PopHighest,
}

/// <summary>Describes which part of its entry a command uses.</summary>
/// <param name="Family">The family.</param>
/// <param name="Members">The fields or members that the command names.</param>
/// <param name="Overwrites">Whether the members' state afterward is independent of their state before.</param>
/// <param name="Pushed">The number of elements that a push adds.</param>
internal sealed record CommandShape(CommandFamily Family, byte[][] Members, bool Overwrites = false, int Pushed = 0)
{
    /// <summary>The index of the optional field in an <see cref="AddCommand"/>.</summary>
    private const int AddedFieldIndex = 5;

    private static readonly CommandShape Other = new(CommandFamily.Other, []);
    private static readonly byte[][] WholeValue = [[]];

    public static CommandShape Of(RecordedCommand command)
    {
        if (command.Keys.Length != 1)
            return Other;
        CommandArguments arguments = CommandArguments.Parse(command.Encoded, []);
        bool isSinglePop = arguments.Count == 2;
        return Encoding.ASCII.GetString(arguments[0]) switch
        {
            "GET" or "INCRBY" => new(CommandFamily.String, WholeValue),
            "GRID.ADD" when arguments.Count > AddedFieldIndex => new(CommandFamily.Hash, Copy(arguments, AddedFieldIndex, step: 1)),
            "GRID.ADD" => new(CommandFamily.String, WholeValue),
            "SET" => new(CommandFamily.String, WholeValue, Overwrites: true),
            "HGET" or "HMGET" or "HEXISTS" or "HSTRLEN" => new(CommandFamily.Hash, Copy(arguments, first: 2, step: 1)),
            "HSETNX" or "HINCRBY" or "HINCRBYFLOAT" => new(CommandFamily.Hash, Copy(arguments, first: 2, step: 2)),
            "HSET" => new(CommandFamily.Hash, Copy(arguments, first: 2, step: 2), Overwrites: true),
            "HDEL" => new(CommandFamily.Hash, Copy(arguments, first: 2, step: 1), Overwrites: true),
            "SISMEMBER" or "SMISMEMBER" => new(CommandFamily.Set, Copy(arguments, first: 2, step: 1)),
            "SADD" or "SREM" => new(CommandFamily.Set, Copy(arguments, first: 2, step: 1), Overwrites: true),
            "ZSCORE" or "ZMSCORE" => new(CommandFamily.SortedSet, Copy(arguments, first: 2, step: 1)),
            "ZINCRBY" => new(CommandFamily.SortedSet, Copy(arguments, first: 3, step: 1)),
            "ZREM" => new(CommandFamily.SortedSet, Copy(arguments, first: 2, step: 1), Overwrites: true),
            "ZADD" => OfSortedSetAdd(arguments),
            "XADD" => new(CommandFamily.StreamAppend, WholeValue, Overwrites: !arguments[IdIndexOf(arguments)].Contains((byte)'*')),
            "LPUSH" or "RPUSH" => new(CommandFamily.Push, [], Pushed: arguments.Count - 2),
            "LPOP" when isSinglePop => new(CommandFamily.PopFirst, []),
            "RPOP" when isSinglePop => new(CommandFamily.PopLast, []),
            "ZPOPMIN" when isSinglePop => new(CommandFamily.PopLowest, []),
            "ZPOPMAX" when isSinglePop => new(CommandFamily.PopHighest, []),
            _ => Other,
        };
    }

    /// <summary>Returns the index of the ID in an <c>XADD</c>. It follows the key and at most one trimming option.</summary>
    public static int IdIndexOf(CommandArguments arguments) => arguments.Is(2, "MAXLEN"u8) || arguments.Is(2, "MINID"u8) ? 4 : 2;

    /// <summary>The conditions precede <c>CH</c>, which the client always sends, and the pairs of scores and members follow it.</summary>
    private static CommandShape OfSortedSetAdd(CommandArguments arguments)
    {
        for (int i = 2; i < arguments.Count; i++)
        {
            if (arguments.Is(i, "CH"u8))
                return new(CommandFamily.SortedSet, Copy(arguments, first: i + 2, step: 2), Overwrites: i == 2);
        }

        return Other;
    }

    private static byte[][] Copy(CommandArguments arguments, int first, int step)
    {
        List<byte[]> members = [];
        for (int i = first; i < arguments.Count; i += step)
            members.Add(arguments[i].ToArray());
        return [.. members];
    }
}
