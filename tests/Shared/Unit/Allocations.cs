namespace Grid;

/// <summary>Measures the bytes that an action allocates on its thread.</summary>
internal static class Allocations
{
    /// <summary>
    /// Returns the minimum allocation over several rounds. The runtime occasionally allocates on the same thread, for on-stack replacement
    /// or to refill array pools after a collection. The action's own allocations occur in every round.
    /// </summary>
    /// <param name="round">The action to measure. The first rounds warm it up.</param>
    /// <param name="rounds">The number of rounds.</param>
    public static long Least(Action round, int rounds = 8)
    {
        long least = long.MaxValue;
        for (int i = 0; i < rounds; i++)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            round();
            least = Math.Min(least, GC.GetAllocatedBytesForCurrentThread() - before);
        }

        return least;
    }
}
