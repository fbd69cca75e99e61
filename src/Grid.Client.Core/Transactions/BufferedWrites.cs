using Grid.Client.Commands;
using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Commands;

namespace Grid.Client.Transactions;

/// <summary>Finds the writes of a transaction that a later operation must see, and makes their results repeatable. Not thread-safe.</summary>
/// <param name="commands">The transaction's writes in order. Its owner appends to the list.</param>
internal sealed class BufferedWrites(List<RecordedCommand> commands)
{
    private readonly HashSet<EntryName> _written = [];

    /// <summary>For each entry, the positions below <see cref="_settled"/> of the writes that may change it.</summary>
    private readonly Dictionary<EntryName, List<int>> _positions = [];
    private readonly Dictionary<EntryName, WriteRun> _runs = [];
    private int _indexed;

    /// <summary>The number of writes in <see cref="_positions"/> and <see cref="_runs"/>. None of them can be dropped anymore.</summary>
    private int _settled;

    /// <summary>Returns whether any write may change an entry.</summary>
    public bool Change(EntryName entry)
    {
        for (; _indexed < commands.Count; _indexed++)
            _written.UnionWith(commands[_indexed].Keys.Where(static key => key.IsWritten).Select(EntryName.Of));
        return _written.Contains(entry);
    }

    /// <summary>Returns the reply that a write's trial would get, or null if only the shard knows it.</summary>
    public byte[]? Predict(RecordedCommand write, int position)
    {
        CommandShape shape = CommandShape.Of(write);
        return RunFor(write, shape, position)?.Predict(shape);
    }

    /// <summary>Returns the writes that a command's trial must run first, in order.</summary>
    /// <param name="command">The command.</param>
    /// <param name="end">The position of the first write to ignore. All trials of earlier writes must have ended.</param>
    /// <param name="entries">The command's entries. The entries that the writes use are added.</param>
    public List<ReplayStep> Plan(RecordedCommand command, int end, HashSet<EntryName> entries)
    {
        CommandShape shape = CommandShape.Of(command);
        WriteRun? run = RunFor(command, shape, end);
        return run?.StepsFor(shape, command.Key) is { } steps ? [.. Affecting(entries, run.Start), .. steps] : [.. Affecting(entries, end)];
    }

    /// <summary>Returns the command for a step.</summary>
    public RecordedCommand CommandOf(ReplayStep step) =>
        step.StandIn is null ? commands[step.Position] : commands[step.Position] with { Encoded = step.StandIn };

    /// <summary>Uses the reply that a trial got for a write that stays in the transaction.</summary>
    public void Learn(int position, ReadOnlySpan<byte> reply)
    {
        Pin(position, reply);
        IndexUpTo(position + 1);
        RecordedCommand write = commands[position];
        if (write.Keys is [var key] && _runs.TryGetValue(EntryName.Of(key), out WriteRun? run) && position >= run.Start)
            run.Learn(position, write, reply);
    }

    /// <summary>Cancels a write. The others keep their positions until <see cref="RemoveDropped"/>.</summary>
    public void Drop(int position) => commands[position] = commands[position] with { Keys = [] };

    /// <summary>Prepares the commit. No trial may follow.</summary>
    public void RemoveDropped()
    {
        commands.RemoveAll(static command => command.Keys.Length == 0);
        _indexed = 0;
    }

    /// <exception cref="InvalidOperationException">The command can have another result at the commit, although its key is unchanged.</exception>
    public static void CheckRepeatable(RecordedCommand command)
    {
        if (Is(command, "XCLAIM"u8) || Is(command, "XAUTOCLAIM"u8))
        {
            throw new InvalidOperationException(
                "A transaction cannot read the result of claiming stream entries, because it depends on the time of the commit. " +
                "Claim them before the transaction.");
        }
    }

    /// <summary>Replaces a write that chooses at random or by the clock with one that repeats the choice in a reply.</summary>
    private void Pin(int position, ReadOnlySpan<byte> reply)
    {
        RecordedCommand command = commands[position];
        bool isPop = Is(command, "SPOP"u8);
        if (!(isPop || Is(command, "XADD"u8)) || PutBackCommand.ValuesOf(reply) is not [_, ..] values)
            return;
        CommandArguments arguments = CommandArguments.Parse(command.Encoded, []);
        using CommandBuilder pinned = CommandBuilder.Start(isPop ? "SREM"u8 : "XADD"u8).Add(arguments[1]);
        if (isPop)
        {
            Array.ForEach(values, member => pinned.Add(member));
        }
        else
        {
            int id = CommandShape.IdIndexOf(arguments);
            for (int i = 2; i < arguments.Count; i++)
                pinned.Add(i == id ? values[0] : arguments[i]);
        }

        commands[position] = command with { Encoded = pinned.Written.ToArray(), Complete = RecordedCommand.IgnoreReply };
    }

    private static bool Is(RecordedCommand command, ReadOnlySpan<byte> name) =>
        new SpanReader(command.Encoded).ReadBytes().SequenceEqual(name);

    /// <summary>
    /// Returns the run that a command continues, or null. A read can be overtaken by later writes, which the runs then have too.
    /// </summary>
    private WriteRun? RunFor(RecordedCommand command, CommandShape shape, int end)
    {
        IndexUpTo(end);
        WriteRun? run = _settled == end ? _runs.GetValueOrDefault(EntryName.Of(command.Keys[0])) : null;
        return run?.Family == shape.Family ? run : null;
    }

    private void IndexUpTo(int end)
    {
        for (; _settled < end; _settled++)
        {
            RecordedCommand write = commands[_settled];
            CommandShape shape = CommandShape.Of(write);
            foreach (EntryName entry in write.Keys.Where(static key => key.IsWritten).Select(EntryName.Of))
                Index(entry, shape);
        }
    }

    private void Index(EntryName entry, CommandShape shape)
    {
        if (!_positions.TryGetValue(entry, out List<int>? positions))
            _positions.Add(entry, positions = []);
        positions.Add(_settled);
        if (shape.Family == CommandFamily.Other)
        {
            _runs.Remove(entry);
            return;
        }

        if (!_runs.TryGetValue(entry, out WriteRun? run) || run.Family != shape.Family)
            _runs[entry] = run = new WriteRun(shape.Family, _settled);
        run.Add(_settled, shape);
    }

    /// <summary>Returns all writes before a position that affect a set of entries, also indirectly, and adds their entries to it.</summary>
    private IEnumerable<ReplayStep> Affecting(HashSet<EntryName> entries, int end)
    {
        // The writes are found from the last to the first, so the first write that uses an entry here determines how many of its writes
        // matter.
        PriorityQueue<int, int> latestFirst = new();
        foreach (EntryName entry in entries)
            EnqueueWrites(entry, end);
        List<int> found = [];
        while (latestFirst.TryDequeue(out int position, out _))
        {
            if (found is [.., var previous] && previous == position)
                continue;
            found.Add(position);
            foreach (CallKey key in commands[position].Keys)
            {
                if (entries.Add(EntryName.Of(key)))
                    EnqueueWrites(EntryName.Of(key), position);
            }
        }

        found.Reverse();
        return found.Select(static position => new ReplayStep(position));

        void EnqueueWrites(EntryName entry, int before)
        {
            foreach (int position in _positions.GetValueOrDefault(entry, []).TakeWhile(position => position < before))
                latestFirst.Enqueue(position, -position);
        }
    }
}
