using System.Diagnostics;

namespace Grid.Kubernetes.Tests;

/// <summary>Polls for a condition, with a timeout that only a failure reaches.</summary>
internal static class Wait
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(4);
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(200);

    /// <summary>Waits until a condition holds.</summary>
    public static Task UntilAsync(string goal, Func<bool> condition) => UntilAsync(goal, () => Task.FromResult(condition() ? null : ""));

    /// <summary>Waits until <paramref name="findObstacle"/> returns null. The exception for a timeout includes its last result.</summary>
    public static async Task UntilAsync(string goal, Func<Task<string?>> findObstacle, TimeSpan? timeout = null)
    {
        long start = Stopwatch.GetTimestamp();
        while (await findObstacle() is { } problem)
        {
            if (Stopwatch.GetElapsedTime(start) > (timeout ?? Timeout))
                throw new TimeoutException($"Timed out waiting until {goal}. {problem}");
            await Task.Delay(Period);
        }
    }
}
