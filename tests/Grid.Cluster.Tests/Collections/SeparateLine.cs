using Grid.Client;
using Grid.Client.Commands;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Waits for a list in a line of its own, as a blocking move of the Redis port does for each destination shard.</summary>
internal static class SeparateLine
{
    /// <summary>Starts a wait, and returns it when the caller has its place.</summary>
    public static async Task<Task<GridValue<int>>> JoinAsync(
        IKeyspace keyspace, GridKey list, string line, Func<ValueTask<GridValue<int>>> attempt)
    {
        TaskCompletionSource joined = new(TaskCreationOptions.RunContinuationsAsynchronously);
        KeyWait wait = KeyWait.For([list.Bytes], "list", Timeout.InfiniteTimeSpan) with { Line = line, OnJoined = joined.SetResult };
        Task<GridValue<int>> pop = KeyWaiter.WaitAsync(ClusterChannel.Of(keyspace).Calls, wait, _ => attempt(), default).AsTask();
        await joined.Task.WaitAsync(Until.Limit);
        return pop;
    }
}
