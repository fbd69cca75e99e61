using System.Diagnostics;
using System.Runtime.ExceptionServices;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats;
using Grid.Transport.Telemetry;

namespace Grid.Client.Transactions;

/// <summary>One interactive transaction, which runs its delegate until an attempt commits. Not thread-safe.</summary>
/// <remarks>
/// Attempts are optimistic. A transaction queues behind its rivals in the same client (<see cref="RivalQueue"/>), and reserves its keys
/// if it keeps losing to others (<see cref="KeyReservation"/>). Every attempt runs in the <see cref="CallbackContext"/>.
/// </remarks>
internal sealed class TransactionRun(TransactionRunner runner, GridTransactionOptions options, Activity? span, CancellationToken token)
    : IDisposable
{
    private static readonly Backoff Backoff = Backoff.FromMilliseconds(1, 64);

    /// <summary>A rival's delegate may be slow, or may even wait for this transaction.</summary>
    private static readonly TimeSpan MaxRivalWait = TimeSpan.FromSeconds(1);

    private readonly OperationDispatcher _dispatcher = runner.Dispatcher;
    private readonly long _beganMs = runner.Dispatcher.Clock.NowMs;
    private KeyClaims.Claim? _claim;
    private KeyReservation? _reservation;
    private int _attempts;
    private int _conflicts;

    private TimeSpan Elapsed => TimeSpan.FromMilliseconds(_dispatcher.Clock.NowMs - _beganMs);

    private bool MayRetry => _attempts < options.MaxAttempts && Elapsed < options.Timeout;

    public async ValueTask<T> RunAsync<T>(Func<IGridTransaction, Task<T>> body)
    {
        CallbackContext.Enter();
        while (true)
        {
            token.ThrowIfCancellationRequested();
            TransactionAttempt attempt = new(_dispatcher, ++_attempts, _reservation, token);
            if (options.DropUnknownMembers)
                attempt.Scope.End();
            TimeSpan began = Elapsed;
            span?.SetTag(GridAttributes.TransactionAttempts, _attempts);
            try
            {
                (T result, ExceptionDispatchInfo? failure) = await RunBodyAsync(body, attempt).ConfigureAwait(true);
                if (attempt.Conflict is null && failure is null && await WaitedForRivalsAsync(attempt).ConfigureAwait(true))
                    continue;
                if (attempt.Conflict is null)
                    await CommitOrValidateAsync(attempt, failure).ConfigureAwait(true);
                if (attempt.Conflict is null)
                {
                    failure?.Throw();
                    return result;
                }
            }
            catch (GridUnavailableException failure)
                when (failure is { IsOutage: true, IsRejected: false } && MayRetry && Elapsed < _dispatcher.Options.Timeout)
            {
                // A failover can fail a request early, without an effect, to keep the client's order.
                await BackOffAsync(_attempts).ConfigureAwait(true);
                continue;
            }

            await PrepareRetryAsync(attempt, attempt.Conflict.Value, Elapsed - began).ConfigureAwait(true);
        }
    }

    public void Dispose()
    {
        if (_reservation is not null)
            runner.EndTurn(_reservation);
        if (_claim is not null)
            runner.Rivals.Leave(_claim);
    }

    private async ValueTask<(T Result, ExceptionDispatchInfo? Failure)> RunBodyAsync<T>(
        Func<IGridTransaction, Task<T>> body, TransactionAttempt attempt)
    {
        T result = default!;
        ExceptionDispatchInfo? failure = null;
        try
        {
            result = await body(attempt).ConfigureAwait(true);
        }
        catch (Exception thrown)
        {
            failure = ExceptionDispatchInfo.Capture(thrown);
        }

        bool isComplete = attempt.End();
        if (failure is null && attempt.Conflict is null)
            await attempt.Dependencies.WaitAsync(token).ConfigureAwait(true);
        token.ThrowIfCancellationRequested();
        return failure is not null || isComplete
            ? (result, failure)
            : throw new InvalidOperationException(
                "The transaction's delegate completed before its operations, so nothing was written. Await them all.");
    }

    private ValueTask CommitOrValidateAsync(TransactionAttempt attempt, ExceptionDispatchInfo? failure) =>
        failure is null ? attempt.CommitAsync(options.Durability) : attempt.ValidateAsync();

    /// <summary>Takes a place among the rivals, and keeps it for all later attempts.</summary>
    /// <returns>True if the transaction had to wait, which has probably outdated its reads.</returns>
    private async ValueTask<bool> WaitedForRivalsAsync(TransactionAttempt attempt)
    {
        if (_claim is not null || _reservation is not null || !attempt.HasWrites || !MayRetry)
            return false;
        _claim = runner.Rivals.Enter(attempt.Reads.Take(KeyReservation.MaxKeys), out Task? turn);
        if (turn is null)
            return false;
        await turn.WaitAsync(MaxRivalWait, _dispatcher.Clock.Time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return true;
    }

    private async Task PrepareRetryAsync(TransactionAttempt attempt, EntryName conflict, TimeSpan duration)
    {
        _dispatcher.Meter.OnTransactionConflict(conflict.Keyspace);
        if (!MayRetry)
            throw GaveUp(conflict);
        if (++_conflicts >= TransactionRunner.OptimisticAttempts && _reservation is null)
            _reservation = await runner.TakeTurnAsync(options.Timeout - Elapsed, token).ConfigureAwait(true) ?? throw GaveUp(conflict);
        if (_reservation is not null)
            await _reservation.RenewAsync([conflict, .. attempt.Reads.Select(EntryName.Of)], duration, token).ConfigureAwait(true);
        else if (_conflicts > 1)
            await BackOffAsync(_conflicts).ConfigureAwait(true);
    }

    /// <summary>Waits for any part of the delay, not at least half of it, so that one of the rivals retries soon.</summary>
    private Task BackOffAsync(int failures) =>
        Task.Delay(Backoff.GetDelay(failures) * _dispatcher.NextJitter(), _dispatcher.Clock.Time, token);

    private GridConflictException GaveUp(EntryName conflict) => new(
        $"A transaction was not applied, because other callers changed the entries that it read in each of {_attempts} attempts, last in " +
        $"keyspace '{conflict.Keyspace}'. Retry later, make the transaction shorter, or use a procedure for entries with many writers.")
    {
        Keyspace = conflict.Keyspace,
    };
}
