using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>The subcommands of XGROUP.</summary>
internal static class GroupCommands
{
    public static void Run(CommandContext context, CommandArguments arguments)
    {
        if (arguments.IsSubcommand("CREATE"u8, -5))
            Create(context, arguments);
        else if (arguments.IsSubcommand("SETID"u8, -5))
            SetId(context, arguments);
        else if (arguments.IsSubcommand("DESTROY"u8, 4))
            Destroy(context, arguments);
        else if (arguments.IsSubcommand("CREATECONSUMER"u8, 5))
            CreateConsumer(context, arguments);
        else if (arguments.IsSubcommand("DELCONSUMER"u8, 5))
            context.Reply.Integer(RequireGroup(context, arguments).RemoveConsumer(arguments[4]));
        else if (arguments.IsSubcommand("HELP"u8, 2))
            Help(context.Reply);
        else
            throw CommandException.UnknownSubcommand(arguments[1], "XGROUP");
    }

    private static void Create(CommandContext context, CommandArguments arguments)
    {
        (bool createsStream, long entriesRead) = ParseOptions(arguments, isCreate: true);
        Entry entry = context.Open(arguments[2]);
        StreamView? stream = createsStream ? StreamView.Find(entry) : RequireStream(context, arguments);
        if (arguments.Count > 8)
            throw CommandException.SubcommandSyntax(arguments[1], "XGROUP");
        StreamId id = arguments[4] is [(byte)'$'] ? stream?.Header.LastId ?? StreamId.Min : arguments.Id(4);
        if (ConsumerGroup.Find(stream, arguments[3]) is not null)
            throw new CommandException("BUSYGROUP Consumer Group name already exists");
        ConsumerGroup.Create(stream ?? StreamView.Create(entry), arguments[3], new GroupState(id, entriesRead));
        context.Reply.Ok();
    }

    private static void SetId(CommandContext context, CommandArguments arguments)
    {
        (_, long entriesRead) = ParseOptions(arguments, isCreate: false);
        ConsumerGroup group = RequireGroup(context, arguments);
        if (arguments.Count > 7)
            throw CommandException.SubcommandSyntax(arguments[1], "XGROUP");
        group.State = new GroupState(arguments[4] is [(byte)'$'] ? group.Stream.Header.LastId : arguments.Bound(4), entriesRead);
        context.Reply.Ok();
    }

    private static void Destroy(CommandContext context, CommandArguments arguments)
    {
        ConsumerGroup? group = ConsumerGroup.Find(RequireStream(context, arguments), arguments[3]);
        group?.Destroy();
        context.Reply.Integer(group is not null);
    }

    private static void CreateConsumer(CommandContext context, CommandArguments arguments)
    {
        ConsumerGroup group = RequireGroup(context, arguments);
        bool isNew = !group.HasConsumer(arguments[4]);
        if (isNew)
            group.Touch(arguments[4], context.NowMs, isActive: false);
        context.Reply.Integer(isNew);
    }

    private static void Help(RespWriter reply) => reply.Help(
        "XGROUP <subcommand> [<arg> ...]. Subcommands are:",
        "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]",
        "CREATECONSUMER <key> <group> <consumer>",
        "DELCONSUMER <key> <group> <consumer>",
        "DESTROY <key> <group>",
        "SETID <key> <group> <id|$> [ENTRIESREAD <count>]",
        "HELP");

    private static (bool CreatesStream, long EntriesRead) ParseOptions(CommandArguments arguments, bool isCreate)
    {
        (bool createsStream, long entriesRead) = (false, GroupState.Unknown);
        for (int i = 5; i < arguments.Count; i++)
        {
            if (isCreate && arguments.Is(i, "MKSTREAM"u8))
                createsStream = true;
            else if (i + 1 < arguments.Count && arguments.Is(i, "ENTRIESREAD"u8))
                entriesRead = arguments.Integer(++i);
            else
                throw CommandException.SubcommandSyntax(arguments[1], "XGROUP");
            if (entriesRead < GroupState.Unknown)
                throw new CommandException("ERR value for ENTRIESREAD must be positive or -1");
        }

        return (createsStream, entriesRead);
    }

    private static StreamView RequireStream(CommandContext context, CommandArguments arguments) =>
        StreamView.Find(context.Open(arguments[2])) ?? throw new CommandException(
            "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create " +
            "an empty stream automatically.");

    private static ConsumerGroup RequireGroup(CommandContext context, CommandArguments arguments) =>
        ConsumerGroup.Find(RequireStream(context, arguments), arguments[3]) ?? throw StreamSyntax.NoGroup(arguments[2], arguments[3]);
}
