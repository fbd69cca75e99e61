using System.Runtime.ExceptionServices;

namespace Grid.Following.Psync;

/// <summary>Runs the loops of a link together.</summary>
internal static class ConcurrentWork
{
    /// <summary>Waits for all jobs. The first failure cancels the others, and is thrown when they have ended.</summary>
    public static async Task RunAsync(IEnumerable<Func<CancellationToken, Task>> jobs, CancellationToken cancellation)
    {
        using var failed = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Exception? first = null;
        await Task.WhenAll(jobs.Select(RunOneAsync)).ConfigureAwait(false);
        if (first is not null)
            ExceptionDispatchInfo.Throw(first);

        async Task RunOneAsync(Func<CancellationToken, Task> job)
        {
            try
            {
                await Task.Run(() => job(failed.Token), CancellationToken.None).ConfigureAwait(false);
            }
            catch (Exception failure)
            {
                Interlocked.CompareExchange(ref first, failure, null);
                await failed.CancelAsync().ConfigureAwait(false);
            }
        }
    }
}
