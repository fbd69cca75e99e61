using Grid.Formats.Binary;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <summary>Reads the commands of a <see cref="CommandCall.IsSequence">sequence</see>, which have the same name and key.</summary>
/// <param name="encoded">The commands, each after its length.</param>
/// <param name="ranges">Working memory.</param>
internal ref struct CommandSequence(ReadOnlySpan<byte> encoded, List<(int, int)> ranges)
{
    private SpanReader _rest = new(encoded);

    /// <summary>Runs the commands of a sequence in order.</summary>
    public static void Run(CommandContext context, ReadOnlySpan<byte> encoded, RespWriter reply)
    {
        CommandSequence all = new(encoded, context.Transaction.Scratch.ArgumentRanges());
        CommandSequence first = all;
        if (first.TryRead(out CommandArguments arguments) && context.Find(arguments) is { SearchAhead: { } searchAhead } spec)
        {
            context.Demand(context.Keyspace, spec.Access);
            searchAhead(context, context.Open(arguments[1]), all);
        }

        for (SpanReader commands = new(encoded); commands.Remaining > 0;)
            context.Call(context.Keyspace, commands.ReadBytes(), reply);
    }

    /// <summary>Reads the next command, whose arguments aren't checked. They are valid until the next call.</summary>
    public bool TryRead(out CommandArguments arguments)
    {
        bool hasMore = _rest.Remaining > 0;
        arguments = hasMore ? CommandArguments.Parse(_rest.ReadBytes(), ranges) : default;
        return hasMore;
    }
}
