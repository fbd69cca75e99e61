using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts.Operator;

namespace Grid.Server.Clusters;

/// <summary>Operator requests that are safe to retry.</summary>
public static class OperatorCalls
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    /// <summary>Returns the cluster status, retrying transient failures.</summary>
    /// <exception cref="CommandException">The cluster did not respond in time.</exception>
    public static Task<ClusterStatus> AskStatusAsync(this IGridOperatorGrain grid, CancellationToken cancellation = default) =>
        ReadAsync(grid.GetStatusAsync, cancellation);

    /// <summary>
    /// Reads the cluster's state, retrying transient failures. Until failed silos are declared dead, Orleans may route the call to them
    /// and reject it, which is just when operators need the status. A gateway may also be temporarily unable to identify the client's user.
    /// </summary>
    /// <exception cref="CommandException">The cluster did not respond in time.</exception>
    public static async Task<T> ReadAsync<T>(Func<Task<T>> read, CancellationToken cancellation)
    {
        for (long began = Stopwatch.GetTimestamp(); ;)
        {
            try
            {
                return await read().WaitAsync(cancellation);
            }
            catch (Exception silence) when (silence is OrleansException or TimeoutException or GridUnavailableException)
            {
                if (Stopwatch.GetElapsedTime(began) > WaitLimit)
                    throw new CommandException(ExitCode.Unreachable,
                        $"the cluster did not return its status within {WaitLimit.TotalSeconds} s: {silence.Message.Split('\n')[0]}", silence);
            }

            await Task.Delay(Pause, cancellation);
        }
    }
}
