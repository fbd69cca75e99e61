using System.Diagnostics;
using Xunit;

namespace Grid.Cluster.Tests;

/// <summary>Waits for conditions that have no notification.</summary>
internal static class Until
{
    /// <summary>
    /// The wait limit. It is long because other tests load the machine. A condition is checked once more after it expires.
    /// </summary>
    public static TimeSpan Limit { get; } = TimeSpan.FromMinutes(2);

    /// <summary>Waits for a task. On timeout, it fails the test with a description of the wait.</summary>
    public static async Task OverAsync(string what, Task task, TimeSpan? limit = null)
    {
        TimeSpan bound = limit ?? Limit;
        try
        {
            await task.WaitAsync(bound, TestContext.Current.CancellationToken);
        }
        catch (TimeoutException)
        {
            // The task may have completed at that moment, or failed with its own timeout.
            if (!task.IsCompleted)
                Assert.Fail($"After {bound.TotalSeconds} s it is still not over: {what}.");
            await task;
        }
    }

    /// <summary>Like <see cref="OverAsync"/>, but the task may also fail or be canceled.</summary>
    public static Task HasOutcomeAsync(string what, Task task) => OverAsync(what, Task.WhenAny(task));

    public static Task TrueAsync(string what, Func<bool> condition) => TrueAsync(condition, () => $"it is still not so that {what}");

    /// <param name="condition">The condition to wait for.</param>
    /// <param name="state">Describes the actual state, for the failure message.</param>
    public static async Task TrueAsync(Func<bool> condition, Func<string> state)
    {
        long start = Stopwatch.GetTimestamp();
        for (bool isOver = false; !condition(); isOver = Stopwatch.GetElapsedTime(start) > Limit)
        {
            if (isOver)
                Assert.Fail($"After {Limit.TotalSeconds} s: {state()}.");
            await Task.Delay(5, TestContext.Current.CancellationToken);
        }
    }

    /// <summary>Waits for a condition that needs an asynchronous query.</summary>
    /// <param name="what">A description of the condition.</param>
    /// <param name="condition">Evaluates the condition.</param>
    /// <param name="state">Describes the actual state, for the failure message.</param>
    public static async Task AnswersAsync(string what, Func<Task<bool>> condition, Func<string>? state = null)
    {
        long start = Stopwatch.GetTimestamp();
        for (bool isOver = false; !await condition(); isOver = Stopwatch.GetElapsedTime(start) > Limit)
        {
            if (isOver)
                Assert.Fail($"After {Limit.TotalSeconds} s it is still not so that {what}. {state?.Invoke()}");
            await Task.Delay(50, TestContext.Current.CancellationToken);
        }
    }
}
