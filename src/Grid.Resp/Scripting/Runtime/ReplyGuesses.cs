using System.Runtime.InteropServices;
using Grid.Commands.Transactions;
using Grid.Storage;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Guesses the replies of the commands that miss a key of another shard, in one run of a script.</summary>
/// <remarks>
/// A script often fails or leaves its loop if a key is missing. The guess is therefore the last true reply at the same place in the script,
/// which has kept the loop going. The number of guesses is proportional to the known work, because a loop on guesses may never end.
/// </remarks>
/// <param name="arguments">The number of the script's keys and arguments.</param>
internal sealed class ReplyGuesses(int arguments)
{
    private const int GuessesPerKnownStep = 16;

    /// <summary>The misses that any run may have, besides those in proportion to its known work.</summary>
    private const int InitialMisses = 1024;

    /// <summary>The number of guesses while they don't seem to help. It is enough to notice that they do.</summary>
    private const int MaxSlowGuesses = 64;

    /// <summary>A script that has read a long list may still use only its start.</summary>
    private const int MaxCountedElements = 256;
    private const int MaxSites = 1024;

    private Dictionary<int, Site>? _sites;
    private long _commands;
    private long _elements;
    private long _misses;

    private long Allowance => GuessesPerKnownStep * (arguments + _commands + Math.Min(_elements, MaxCountedElements));

    /// <summary>Records the reply of a command that has succeeded without a miss.</summary>
    public void Learn(RemoteView view, CallStack stack, LuaValue reply)
    {
        if (view.IsComplete)
        {
            _commands++;
            _elements += reply.AsTable?.Elements.Length ?? 0;
        }

        // Most calls need only their first fetch.
        if (view.HasFetched && (_sites ??= []).Count < MaxSites)
            _sites[stack.HashCallSite()] = new Site(reply, LastMiss: 0);
    }

    /// <summary>Counts a miss, and returns whether there is a better guess than the command's own reply.</summary>
    /// <exception cref="CommandException">The evaluation must end.</exception>
    public bool TryGuess(RemoteView view, CallStack stack, ReadOnlySpan<byte> command, out LuaValue reply)
    {
        reply = default;
        if (++_misses > InitialMisses + Allowance)
            throw CommandException.NotFetched();
        bool isAllowed = _misses <= (view.Scouts.IsSlow ? MaxSlowGuesses : Allowance) && view.HasRoomForGuesses;
        int place = stack.HashCallSite();
        if (!isAllowed || _sites?.ContainsKey(place) is not true)
            return false;

        // A script that follows links gets the same link again, and would never stop.
        ref Site site = ref CollectionsMarshal.GetValueRefOrNullRef(_sites, place);
        ulong miss = KeyHash.Compute(command);
        if (site.LastMiss == miss)
            return false;
        site.LastMiss = miss;
        reply = site.Reply;
        return true;
    }

    /// <param name="Reply">The last true reply.</param>
    /// <param name="LastMiss">The hash of the last command that has received it as a guess.</param>
    private record struct Site(LuaValue Reply, ulong LastMiss);
}
