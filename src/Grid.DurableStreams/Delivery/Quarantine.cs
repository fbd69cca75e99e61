using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Runs the calls that may crash a silo one at a time in the cluster, so that a crash is blamed on one event. Thread-safe.</summary>
internal sealed class Quarantine(ProviderContext context, SiloWatch silos)
{
    /// <summary>After this time, a call no longer holds up the other suspects.</summary>
    private static readonly TimeSpan MaxTurn = TimeSpan.FromSeconds(10);

    private Task _lastTurn = Task.CompletedTask;

    public async Task<T> RunAsync<T>(Func<Task<T>> call, CancellationToken token)
    {
        TaskCompletionSource turn = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ClaimKey key = context.Store.Quarantine;
        Task<T> running;
        try
        {
            await Interlocked.Exchange(ref _lastTurn, turn.Task).ConfigureAwait(false);
            (ulong claim, _) = await context.RetryAsync("isolate a call", () => silos.ClaimAsync(key, 2 * MaxTurn, token), token)
                .ConfigureAwait(false);
            running = call();
            await ((Task)running).WaitAsync(MaxTurn, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // If the release fails, the next silo takes over the claim after its timeout.
            GridBatch release = key.StartBatch(claim);
            key.Release(release);
            Task releasing = release.ExecuteAsync(default, CancellationToken.None).AsTask();
            await releasing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            turn.SetResult();
        }

        return await running.ConfigureAwait(false);
    }
}
