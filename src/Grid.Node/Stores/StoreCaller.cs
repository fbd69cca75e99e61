using System.Diagnostics.CodeAnalysis;
using Grid.Formats.Stores;

namespace Grid.Node.Stores;

/// <summary>Why a call of a store has no result.</summary>
internal sealed record CallFailure(SaveOutcome Outcome, string Error, Exception? Exception = null);

/// <summary>Runs the calls of one store, and ends each within the timeout, even if it blocks its thread or ignores its token.</summary>
/// <remarks>Thread-safe.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer or wait handle, and calls may still use its token.")]
internal sealed class StoreCaller(StoreLimits limits, TimeProvider time)
{
    private const int MinAbandoned = 64;

    private readonly CancellationTokenSource _stopping = new();

    /// <summary>The number of calls that have timed out and have yet to return.</summary>
    private int _abandoned;

    /// <summary>Cancels the running calls and all later ones. It does not wait for the callbacks of their tokens.</summary>
    public void Stop() => _ = _stopping.CancelAsync();

    /// <summary>Starts a call on the current thread, and invokes <paramref name="end"/> exactly once, on any thread.</summary>
    public void Run<T>(Func<CancellationToken, Task<T>> call, Action<T?, CallFailure?> end)
    {
        // Each of them can hold a thread or a connection.
        if (Volatile.Read(ref _abandoned) is var abandoned && abandoned >= Math.Max(MinAbandoned, 4 * limits.MaxConcurrency))
            end(default, new(SaveOutcome.Unsent, $"{abandoned} earlier calls have timed out and still ignore their cancellation"));
        else if (_stopping.IsCancellationRequested)
            end(default, new CallFailure(SaveOutcome.Unsent, "the silo is stopping"));
        else
            _ = RunAsync(call, end);
    }

    private async Task RunAsync<T>(Func<CancellationToken, Task<T>> call, Action<T?, CallFailure?> end)
    {
        using CancellationTokenSource timeout = new(limits.Timeout, time);
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        int hasEnded = 0;
        timeout.Token.UnsafeRegister(_ => OnTimeout(), null);
        T? result = default;
        CallFailure? failure = null;
        try
        {
            result = await call(cancellation.Token).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            failure = new CallFailure(SaveOutcome.Failed, Describe(error), error);
        }

        if (Interlocked.Exchange(ref hasEnded, 1) == 0)
            end(result, failure);
        else
            Interlocked.Decrement(ref _abandoned);

        void OnTimeout()
        {
            if (Interlocked.Exchange(ref hasEnded, 1) != 0)
                return;
            Interlocked.Increment(ref _abandoned);
            end(default, new CallFailure(SaveOutcome.TimedOut, $"the database did not respond within {limits.Timeout.TotalMilliseconds} ms"));
            try
            {
                cancellation.Cancel();
            }
            catch (Exception error) when (error is ObjectDisposedException or AggregateException)
            {
                // The call has just returned, or one of its callbacks has thrown. It has timed out in any case.
            }
        }
    }

    /// <summary>A data access library often wraps the database's message in a general one.</summary>
    private static string Describe(Exception error)
    {
        string cause = error.GetBaseException().Message.Split('\n')[0].TrimEnd('.', '\r');
        return error.Message.Contains(cause, StringComparison.Ordinal) ? error.Message : $"{error.Message.TrimEnd('.')}: {cause}";
    }
}
