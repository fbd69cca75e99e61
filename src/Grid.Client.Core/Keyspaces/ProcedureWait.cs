using System.Diagnostics;

namespace Grid.Client.Keyspaces;

/// <summary>Returns the silos that did not confirm that they have a procedure.</summary>
/// <exception cref="GridUnavailableException">The cluster did not respond.</exception>
internal delegate ValueTask<string[]> ProcedureSearch(string procedure, CancellationToken cancellation);

/// <summary>Polls the cluster until every silo has a procedure.</summary>
internal static class ProcedureWait
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    public static async Task RunAsync(ProcedureSearch search, string procedure, TimeSpan timeout, CancellationToken token)
    {
        long started = Stopwatch.GetTimestamp();
        while (await FindObstacleAsync(search, procedure, token).ConfigureAwait(false) is { } obstacle)
        {
            if (timeout != Timeout.InfiniteTimeSpan && Stopwatch.GetElapsedTime(started) >= timeout)
                throw new GridTimeoutException($"Procedure '{procedure}' is not on every silo after {timeout.TotalSeconds} s. {obstacle}");
            await Task.Delay(PollInterval, token).ConfigureAwait(false);
        }
    }

    private static async Task<string?> FindObstacleAsync(ProcedureSearch search, string procedure, CancellationToken token)
    {
        try
        {
            string[] silos = await search(procedure, token).ConfigureAwait(false);
            return silos.Length == 0 ? null : $"These silos lack it or did not respond: {string.Join(", ", silos)}.";
        }
        catch (GridUnavailableException outage) when (outage.IsOutage)
        {
            return outage.Message;
        }
    }
}
