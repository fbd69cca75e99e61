using System.Runtime.InteropServices;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Storage;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Guesses the replies of the commands that miss a key of another shard, in one run of a script.</summary>
/// <remarks>
/// A script often fails or leaves its loop if a key is missing. The guess is therefore the last true reply at the same place in the script,
/// which has kept the loop going. The work after the first miss is proportional to the work before it, because a loop on guesses may
/// never end.
/// </remarks>
/// <param name="arguments">The number of the script's keys and arguments.</param>
internal sealed class ReplyGuesses(int arguments)
{
    private const int GuessesPerKnownStep = 16;

    /// <summary>The commands that any run may have after its first miss, besides those in proportion to its known work.</summary>
    private const int InitialVoidCommands = 1024;

    /// <summary>The number of guesses while they don't seem to help. It is enough to notice that they do.</summary>
    private const int MaxSlowGuesses = 64;

    /// <summary>A script that has read a long list may still use only its start.</summary>
    private const int MaxCountedElements = 256;
    private const int MaxSites = 1024;

    /// <summary>How often one read can miss in a row. A short loop may end by itself, and the script then finds other keys.</summary>
    private const int MaxRepeatedMisses = 16;

    private Dictionary<int, Site>? _sites;
    private long _knownCommands;
    private long _knownElements;
    private long _voidCommands;
    private long _guesses;
    private ulong _lastMiss;
    private int _repeatedMisses;

    /// <summary>The number of guesses for a command that differed from the previous one at its place.</summary>
    private long _newGuesses;

    private long Allowance => GuessesPerKnownStep * (arguments + _knownCommands + Math.Min(_knownElements, MaxCountedElements));

    /// <summary>Counts a command that has run.</summary>
    /// <exception cref="CommandException">The evaluation must end.</exception>
    public void CountCommand(RemoteView view)
    {
        if (view.IsComplete)
            _knownCommands++;
        else if (++_voidCommands > InitialVoidCommands + Allowance)
            throw CommandException.NotFetched();
    }

    /// <summary>Counts a command that has missed. A loop that pages through a collection repeats its last read, and finds nothing new.</summary>
    /// <param name="run">The run, which still has the command.</param>
    /// <param name="hasChangedState">Whether the command has written or made a random choice, so that a repetition misses elsewhere.</param>
    /// <exception cref="CommandException">The evaluation must end.</exception>
    public void CountMiss(ScriptCall run, bool hasChangedState)
    {
        ulong hash = KeyHash.Compute(run.Command.Span);
        _repeatedMisses = hash == _lastMiss && !hasChangedState ? _repeatedMisses + 1 : 0;
        _lastMiss = hash;
        if (_repeatedMisses > MaxRepeatedMisses)
            throw CommandException.NotFetched();
    }

    /// <summary>Records the reply of a command that has succeeded without a miss.</summary>
    public void Learn(RemoteView view, CallStack stack, LuaValue reply)
    {
        if (view.IsComplete)
            _knownElements += reply.AsTable?.Elements.Length ?? 0;

        // Most calls need only their first fetch.
        if (view.HasFetched && (_sites ??= []).Count < MaxSites)
            _sites[stack.HashCallSite()] = new Site { Reply = reply };
    }

    /// <summary>Returns whether there is a better guess than the reply of a command that has missed.</summary>
    public bool TryGuess(RemoteView view, CallStack stack, ScriptCall run, out LuaValue reply)
    {
        reply = default;
        int place = stack.HashCallSite();
        bool isAllowed = _guesses < (view.Scouts.IsSlow ? MaxSlowGuesses : Allowance) && view.HasRoomForGuesses;
        if (!isAllowed || IsScan(run.Arguments[0]) || _sites?.ContainsKey(place) is not true)
            return false;

        // A script that follows links gets the same link again, and then only repeats its commands.
        ref Site site = ref CollectionsMarshal.GetValueRefOrNullRef(_sites, place);
        ulong hash = KeyHash.Compute(run.Command.Span);
        if (site.LastCommand != hash)
            _newGuesses++;
        else if (site.NewGuesses == _newGuesses)
            return false;
        site.LastCommand = hash;
        site.NewGuesses = _newGuesses;
        _guesses++;
        reply = site.Reply;
        return true;
    }

    /// <summary>An earlier cursor would send the script back to the part that it has read.</summary>
    private static bool IsScan(ReadOnlySpan<byte> name) => name.Length >= 4 && Ascii.EqualsIgnoreCase(name[^4..], "SCAN"u8);

    private struct Site
    {
        /// <summary>The last true reply.</summary>
        public LuaValue Reply;

        /// <summary>The hash of the last command that has received the reply as a guess.</summary>
        public ulong LastCommand;

        /// <summary>The value of <see cref="_newGuesses"/> at that time.</summary>
        public long NewGuesses;
    }
}
