using Grid.Replication.Regions;
using Xunit;

namespace Grid.Tests.Regions.Simulated;

/// <summary>One shard in each of two clusters that follow each other. It asserts invariant R5 of src/docs/internals/following.md.</summary>
internal static class EpochSimulation
{
    /// <summary>The most that a recovery from disk or an accepted loss skips.</summary>
    private const int MaxRecoverySkip = 16 * 26;

    public static void Run(int seed)
    {
        Random random = new(seed);
        long[] epochs = [random.Next(1, 4), random.Next(2) == 0 ? random.Next(1, 4) : random.Next(1, 3000)];
        Skip(EpochGap.ToPass, [true, true]);
        for (int round = 0; round < 100; round++)
        {
            Skip(EpochGap.ToKeepApart, [random.Next(4) > 0, true]);
            long[] known = [.. epochs];
            int failing = random.Next(2);
            epochs[failing] += random.Next(3) == 0 ? random.Next(1, MaxRecoverySkip) : 1;
            if (known[failing] <= known[1 - failing] && epochs[failing] >= known[1 - failing])
                Assert.Fail("R5: a cluster has reached the other's epoch.");

            // The follower is promoted without having seen the source's last epoch.
            int follower = 1 - failing;
            if (Math.Max(epochs[follower], EpochGap.ToPass((follower, epochs[follower]), (failing, known[failing]))) <= epochs[failing])
                Assert.Fail("R5: a promoted follower issues versions that are not above the source's.");
        }

        // Both may decide before either has skipped.
        void Skip(Func<(long, long), (long, long), long> rule, bool[] checks) => epochs =
            [.. epochs.Select((epoch, cluster) => Math.Max(epoch, checks[cluster] ? rule((cluster, epoch), (1 - cluster, epochs[1 - cluster])) : 0))];
    }
}
