using System.Globalization;

namespace Grid;

/// <summary>Selects the seeds of a simulation: <c>GRID_SEED</c> alone, or <c>GRID_SEEDS</c> seeds starting at <c>GRID_FROM</c>.</summary>
internal static class Seeds
{
    /// <summary>The number of seeds of a cluster simulation in a quick run.</summary>
    private const int Few = 2;

    /// <summary>Whether <c>GRID_QUICK=1</c> asks for fewer seeds and samples, as the test runner does outside CI.</summary>
    public static bool IsQuick => Setting("GRID_QUICK") == 1;

    public static ulong First => (ulong)(Setting("GRID_SEED") ?? Setting("GRID_FROM") ?? 1);

    /// <summary>Returns the number of seeds to run, given the test's number for a full run.</summary>
    public static long Count(long full) => Setting("GRID_SEED") is null ? Setting("GRID_SEEDS") ?? DefaultCount(full) : 1;

    /// <summary>Returns the given number of seeds or samples or, in a quick run, half of it, rounded up.</summary>
    public static long DefaultCount(long full) => IsQuick ? (full + 1) / 2 : full;

    /// <summary>Like <see cref="Count"/>, for the simulation of a whole cluster, whose seeds take much longer.</summary>
    public static long ClusterCount(long full) => Count(IsQuick ? Math.Min(full, 2 * Few) : full);

    /// <summary>Returns the numeric value of an environment variable, or null if it has none.</summary>
    public static long? Setting(string variable) =>
        long.TryParse(Environment.GetEnvironmentVariable(variable), CultureInfo.InvariantCulture, out long value) ? value : null;

    /// <summary>Runs the selected seeds in order, and names the seed in a failure.</summary>
    public static void Run(long full, Action<ulong> simulate)
    {
        for (ulong seed = First; seed < First + (ulong)Count(full); seed++)
        {
            try
            {
                simulate(seed);
            }
            catch (Exception failure)
            {
                throw new SimulationException($"GRID_SEED={seed}: {failure}");
            }
        }
    }
}
