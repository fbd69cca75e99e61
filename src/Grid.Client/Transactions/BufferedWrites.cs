using Grid.Client.Commands;
using Grid.Client.Operations;
using Grid.Formats.Commands;

namespace Grid.Client.Transactions;

/// <summary>Finds the writes of a transaction that a later operation must see, and makes their results repeatable. Not thread-safe.</summary>
/// <param name="commands">The transaction's writes in order. Its owner appends to the list.</param>
internal sealed class BufferedWrites(List<RecordedCommand> commands)
{
    private readonly HashSet<EntryName> _written = [];
    private int _indexed;

    /// <summary>Returns whether any write may change an entry.</summary>
    public bool Change(EntryName entry)
    {
        for (; _indexed < commands.Count; _indexed++)
            _written.UnionWith(commands[_indexed].Keys.Where(static key => key.IsWritten).Select(EntryName.Of));
        return _written.Contains(entry);
    }

    /// <summary>Returns the positions of the writes that affect a set of entries, also indirectly, and adds their entries to it.</summary>
    /// <param name="entries">The entries.</param>
    /// <param name="end">The position of the first write to ignore.</param>
    public List<int> Affecting(HashSet<EntryName> entries, int end)
    {
        List<int> positions = [];
        for (int i = entries.Any(Change) ? end - 1 : -1; i >= 0; i--)
        {
            if (!Array.Exists(commands[i].Keys, key => key.IsWritten && entries.Contains(EntryName.Of(key))))
                continue;
            positions.Add(i);
            entries.UnionWith(commands[i].Keys.Select(EntryName.Of));
        }

        positions.Reverse();
        return positions;
    }

    /// <summary>Cancels a write. The others keep their positions until <see cref="RemoveDropped"/>.</summary>
    public void Drop(int position) => commands[position] = commands[position] with { Keys = [] };

    public void RemoveDropped()
    {
        commands.RemoveAll(static command => command.Keys.Length == 0);
        _indexed = 0;
    }

    /// <exception cref="InvalidOperationException">The command can have another result at the commit, although its key is unchanged.</exception>
    public static void CheckRepeatable(RecordedCommand command)
    {
        CommandArguments arguments = CommandArguments.Parse(command.Encoded, []);
        if (arguments.Is(0, "XCLAIM"u8) || arguments.Is(0, "XAUTOCLAIM"u8))
        {
            throw new InvalidOperationException(
                "A transaction cannot read the result of claiming stream entries, because it depends on the time of the commit. " +
                "Claim them before the transaction.");
        }
    }

    /// <summary>Replaces a write that chooses at random or by the clock with one that repeats the choice in a reply.</summary>
    public void Pin(int position, ReadOnlySpan<byte> reply)
    {
        RecordedCommand command = commands[position];
        CommandArguments arguments = CommandArguments.Parse(command.Encoded, []);
        bool isPop = arguments.Is(0, "SPOP"u8);
        if (!(isPop || arguments.Is(0, "XADD"u8)) || PutBackCommand.ValuesOf(reply) is not [_, ..] values)
            return;
        using CommandBuilder pinned = CommandBuilder.Start(isPop ? "SREM"u8 : "XADD"u8).Add(arguments[1]);
        if (isPop)
        {
            Array.ForEach(values, member => pinned.Add(member));
        }
        else
        {
            // The ID follows the key and at most one trimming option.
            int id = arguments.Is(2, "MAXLEN"u8) || arguments.Is(2, "MINID"u8) ? 4 : 2;
            for (int i = 2; i < arguments.Count; i++)
                pinned.Add(i == id ? values[0] : arguments[i]);
        }

        commands[position] = command with { Encoded = pinned.Written.ToArray(), Complete = RecordedCommand.IgnoreReply };
    }
}
