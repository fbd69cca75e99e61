namespace Grid.Silo.Resources;

/// <summary>Pure functions that recognize a crash loop in the times of a silo's crashes.</summary>
internal static class CrashHistory
{
    private const int LoopCrashes = 3;

    /// <summary>Returns the times that still matter after another crash.</summary>
    public static long[] Add(IEnumerable<long> crashesMs, long nowMs) =>
        [.. crashesMs.Where(atMs => IsRecent(atMs, nowMs)).TakeLast(LoopCrashes - 1), nowMs];

    public static bool IsRecent(long atMs, long nowMs) => nowMs - atMs < SiloConditions.Recent.TotalMilliseconds;

    /// <summary>
    /// Raises the condition if a result of <see cref="Add"/> is a loop. All silos use the same words, so the status has it once.
    /// </summary>
    public static void Report(long[] crashesMs, string silo, SiloConditions conditions)
    {
        if (crashesMs.Length < LoopCrashes)
            return;
        string problem = $"Silo {silo} has crashed at least {LoopCrashes} times within {SiloConditions.Recent.TotalMinutes} minutes.";
        conditions.Raise(Condition.CrashLoop, silo, problem, SiloConditions.Recent);
    }
}
