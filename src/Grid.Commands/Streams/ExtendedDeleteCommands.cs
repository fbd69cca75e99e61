using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Streams;

/// <summary>XDELEX and XACKDEL, which delete entries under a <see cref="ReferencePolicy"/>.</summary>
internal static class ExtendedDeleteCommands
{
    /// <summary>The replies for one ID.</summary>
    private const int NotFound = -1, Deleted = 1, StillReferenced = 2;

    /// <summary><c>XDELEX key [policy] IDS count id...</c></summary>
    public static void Delete(CommandContext context, CommandArguments arguments)
    {
        StreamView? stream = StreamView.Find(context.Open(arguments[1]));
        (ReferencePolicy policy, List<StreamId> ids) = Parse(arguments, first: 2);
        EntryReferences? references = stream is null ? null : new(context.Transaction, stream.Value, policy);
        context.Reply.Array(ids.Count);
        foreach (StreamId id in ids)
        {
            if (references is null)
                context.Reply.Integer(NotFound);
            else if (references.TryRelease(id))
                context.Reply.Integer(Remove(stream!.Value, id) ? Deleted : NotFound);
            else
                context.Reply.Integer(StillReferenced);
        }
    }

    /// <summary><c>XACKDEL key group [policy] IDS count id...</c> deletes only entries that are pending in the group.</summary>
    public static void AcknowledgeAndDelete(CommandContext context, CommandArguments arguments)
    {
        ConsumerGroup? group = ConsumerGroup.Find(StreamView.Find(context.Open(arguments[1])), arguments[2]);
        (ReferencePolicy policy, List<StreamId> ids) = Parse(arguments, first: 3);
        EntryReferences? references = group is null ? null : new(context.Transaction, group.Stream, policy);
        context.Reply.Array(ids.Count);
        foreach (StreamId id in ids)
        {
            if (group is null || !group.Acknowledge(id))
            {
                context.Reply.Integer(NotFound);
                continue;
            }

            bool isReleased = references!.TryRelease(id);
            if (isReleased)
                Remove(group.Stream, id);
            context.Reply.Integer(isReleased ? Deleted : StillReferenced);
        }
    }

    private static bool Remove(StreamView stream, StreamId id)
    {
        if (!stream.FindEntry(id, out long rank))
            return false;
        StreamHeader header = stream.Header;
        stream.Items.RemoveRange(rank, 1);
        if (id > header.MaxDeletedId)
            stream.SetHeader(header with { MaxDeletedId = id });
        stream.Items.Entry.NoteEvent("txdel ");
        return true;
    }

    /// <summary>Parses the policy and the IDs, which can be in either order.</summary>
    private static (ReferencePolicy Policy, List<StreamId> Ids) Parse(CommandArguments arguments, int first)
    {
        ReferencePolicy? policy = null;
        int firstId = 0;
        int count = 0;
        for (int i = first; i < arguments.Count; i++)
        {
            if (!arguments.IsOption(i, "IDS"u8))
            {
                policy = policy is null && EntryReferences.PolicyAt(arguments, i) is { } named ? named : throw CommandException.Syntax();
                continue;
            }

            long declared = arguments.Integer(i + 1, min: 1, "ERR Number of IDs must be a positive integer");
            firstId = i + 2;
            if (declared > arguments.Count - firstId)
                throw new CommandException("ERR The `numids` parameter must match the number of arguments");
            count = (int)declared;
            i = firstId + count - 1;
        }

        List<StreamId> ids = count > 0 ? new(count) : throw new CommandException("ERR IDS option is required");
        for (int i = firstId; i < firstId + count; i++)
            ids.Add(arguments.Id(i));
        return (policy ?? ReferencePolicy.Keep, ids);
    }
}
