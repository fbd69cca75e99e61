using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Separates the calls that may crash a silo in time, so that a crash is blamed on one event. Thread-safe.</summary>
/// <remarks>
/// Every hanging call becomes a suspect, so the others must not wait long for one. A short turn in this silo clears most healthy events.
/// Only an attempt whose crash would make its event a dead letter gets a long turn, alone in the cluster, from a separate queue.
/// </remarks>
internal sealed class Quarantine(ProviderContext context, SiloWatch silos, TimeProvider time)
{
    private static readonly TimeSpan ShortTurn = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxLongTurn = TimeSpan.FromSeconds(10);

    private readonly AsyncTurns _shortTurns = new();
    private readonly AsyncTurns _longTurns = new();

    /// <summary>Halves after each call that exceeds it, until the queue is empty.</summary>
    private TimeSpan _longTurn = MaxLongTurn;

    public async Task<T> RunAsync<T>(Func<Task<T>> call, bool isLastAttempt, CancellationToken token)
    {
        Task<T>? running = null;
        Task turn = isLastAttempt
            ? _longTurns.RunAsync(() => RunLongTurnAsync(Start, token))
            : _shortTurns.RunAsync(() => EndsWithinAsync(Start(), ShortTurn, token));
        await turn.ConfigureAwait(false);
        return await running!.ConfigureAwait(false);

        Task Start() => running = token.IsCancellationRequested ? Task.FromCanceled<T>(token) : call();
    }

    private async Task RunLongTurnAsync(Func<Task> call, CancellationToken token)
    {
        ClaimKey key = context.Store.Quarantine;
        (ulong claim, _) = await context.RetryAsync("isolate a call", () => silos.ClaimAsync(key, 2 * MaxLongTurn, token), token)
            .ConfigureAwait(false);
        bool hasEnded = await EndsWithinAsync(call(), _longTurn, token).ConfigureAwait(false);
        if (!_longTurns.HasWaiting)
            _longTurn = MaxLongTurn;
        else if (!hasEnded && _longTurn > ShortTurn)
            _longTurn /= 2;

        // If the release fails, the next silo takes over the claim after its timeout.
        GridBatch release = key.StartBatch(claim);
        key.Release(release);
        Task releasing = release.ExecuteAsync(default, CancellationToken.None).AsTask();
        await releasing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<bool> EndsWithinAsync(Task call, TimeSpan turn, CancellationToken token)
    {
        await call.WaitAsync(turn, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return call.IsCompleted;
    }
}
