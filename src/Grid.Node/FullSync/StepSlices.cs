using System.Diagnostics;

namespace Grid.Node.FullSync;

/// <summary>Groups the steps of a comparison into slices, each of which holds the copy's lock once.</summary>
internal static class StepSlices
{
    /// <summary>250 µs. A step takes about a tenth of that.</summary>
    private static readonly long SliceTicks = Stopwatch.Frequency / 4000;

    /// <summary>Runs steps until one returns false or the slice's time is up.</summary>
    /// <returns>Whether more steps are needed.</returns>
    public static bool Run(Func<bool> step)
    {
        long end = Stopwatch.GetTimestamp() + SliceTicks;
        while (step())
        {
            if (Stopwatch.GetTimestamp() >= end)
                return true;
        }

        return false;
    }

    /// <summary>
    /// Runs slices until the last step. Call this on a low-priority thread: its pauses between the slices let writes take the lock.
    /// </summary>
    public static async Task<bool> RunAllAsync(OnTurn onTurn, Func<bool> slice)
    {
        bool more = true;
        while (more)
        {
            more = await onTurn(slice);
            BackgroundThreads.YieldIfDue();
        }

        return true;
    }
}
