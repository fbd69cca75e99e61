using System.Runtime.CompilerServices;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <content>Checks commands and calls their handlers.</content>
internal sealed partial class CommandContext
{
    /// <summary>A commit with priority can have a batch, a condition in it, GRID.ACROSS and a command.</summary>
    private const int MaxDepth = 5;

    /// <summary>A call with this many arguments would outlast its time slice, so it does not start on a shared thread.</summary>
    private const int LongCallArguments = 4096;

    /// <summary>The work that any command counts as.</summary>
    private const int StepsPerCommand = 16;

    private readonly PooledList<(int Start, int Length)>?[] _arguments = new PooledList<(int, int)>?[MaxDepth];

    private void CallInShard(string keyspace, ReadOnlySpan<byte> command, RespWriter reply)
    {
        CountCommand();
        if (_depth == MaxDepth)
            throw CommandException.Limit($"a call can nest commands at most {MaxDepth} deep");
        (string outerKeyspace, RespWriter outerReply) = (Keyspace, Reply);
        PooledList<(int Start, int Length)> ranges = _arguments[_depth] ??= [];
        _depth++;
        try
        {
            CommandArguments arguments = CommandArguments.Parse(command, ranges);
            CommandSpec spec = Admit(keyspace, arguments);
            (Keyspace, Reply) = (keyspace, reply);
            if (arguments.Count < LongCallArguments || !YieldIfShared())
                Invoke(spec, arguments);
        }
        finally
        {
            (Keyspace, Reply) = (outerKeyspace, outerReply);
            _depth--;
            ranges.Release();
        }
    }

    /// <summary>Runs the commands of a sequence in order. They have one name, so only the first needs to be admitted.</summary>
    private void CallSequence(ReadOnlySpan<byte> encoded, RespWriter reply)
    {
        CommandSequence commands = transaction.Scratch.Sequence(encoded);
        CommandSpec spec = Admit(Keyspace, commands[0]);
        spec.SearchAhead?.Invoke(this, Open(commands[0][1]), commands);
        Reply = reply;
        _depth++;
        try
        {
            for (int i = 0; i < commands.Count; i++)
            {
                CountCommand();
                CommandArguments arguments = commands[i];
                Invoke(spec.Accepts(arguments.Count) ? spec : throw CommandException.WrongArity(spec.Name), arguments);
            }
        }
        finally
        {
            Reply = default;
            _depth--;
        }
    }

    /// <summary>Runs the next step of a scout in place of the call's command.</summary>
    private void Resume(IScout scout)
    {
        _depth++;
        try
        {
            if (!scout.CanBlock || !YieldIfShared())
                transaction.Remote!.Scouts.TryAdvance(scout);
        }
        finally
        {
            _depth--;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void CountCommand()
    {
        transaction.Work.Note(StepsPerCommand);
        transaction.CountGuess();
        if (++_commands > transaction.Limits.MaxCommands)
            throw TooManyCommands();
    }

    private CommandException TooManyCommands() =>
        CommandException.Limit($"a call can run at most {transaction.Limits.MaxCommands} commands; split it, or raise Grid:MaxCallCommands");

    /// <summary>Returns the command that some arguments name, if the caller may run it.</summary>
    private CommandSpec Admit(string keyspace, CommandArguments arguments)
    {
        CommandSpec spec = Find(arguments);
        if (!spec.IsGroupable && transaction.Group is { } group)
            throw group.Refuse();
        Demand(keyspace, spec.Access);
        return spec;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Invoke(CommandSpec spec, CommandArguments arguments)
    {
        long written = transaction.WrittenBytes;
        spec.Handler(this, arguments);
        transaction.Events?.OnCompleted(spec.Name, arguments);
        if ((spec.Access & (KeyAccess.Write | KeyAccess.Delete)) != 0)
            _exemption = LimitExemptions.After(_exemption, spec.Exemption, hasWritten: transaction.WrittenBytes != written);
    }
}
