using System.Diagnostics;
using System.Runtime.ExceptionServices;
using Grid.Client.Commands;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Client.Telemetry;
using Grid.Formats.Operations;

namespace Grid.Client.Transactions;

/// <summary>Runs the interactive transactions of one client until they commit. Thread-safe.</summary>
/// <remarks>
/// The first attempts are optimistic. A transaction that keeps losing then reserves its keys (<see cref="KeyReservation"/>). Such
/// transactions take turns in order of arrival, so that they never wait for each other in a pipeline, and so that fewer compete.
/// </remarks>
internal sealed class TransactionRunner(OperationDispatcher dispatcher, IGridSerializer serializer) : IAsyncDisposable
{
    public const int OptimisticAttempts = 3;

    private const int MaxBackoffMs = 64;

    private static readonly GridTransactionOptions Defaults = new();

    private readonly SemaphoreSlim _turn = new(1);
    private readonly Lazy<OperationDispatcher> _session = new(dispatcher.CreateSession);

    private long NowMs => dispatcher.Clock.NowMs;

    /// <inheritdoc cref="IGrid.RunTransactionAsync{TResult}"/>
    public ValueTask<T> RunAsync<T>(Func<IGridTransaction, Task<T>> body, GridTransactionOptions? options, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(body);
        options ??= Defaults;
        Checks.Timeout(options.Timeout, nameof(options.Timeout));
        Checks.Durability(options.Durability ?? Durability.Replicated, nameof(options.Durability));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.MaxAttempts);
        ObjectDisposedException.ThrowIf(dispatcher.IsClosed, typeof(IGrid));
        return MeasureAsync(body, options, token);
    }

    public ValueTask DisposeAsync() => _session.IsValueCreated ? _session.Value.DisposeAsync() : default;

    private async ValueTask<T> MeasureAsync<T>(Func<IGridTransaction, Task<T>> body, GridTransactionOptions options, CancellationToken token)
    {
        (long began, Activity? span) = (dispatcher.Meter.Now(), GridSpans.StartTransaction());
        Exception? error = null;
        try
        {
            return await RetryAsync(body, options, span, token);
        }
        catch (Exception failure)
        {
            error = failure;
            throw;
        }
        finally
        {
            dispatcher.Meter.OnTransactionOver(began, error);
            if (span is not null)
                Activity.Current = null;
            GridSpans.Stop(span, error is null ? null : ClientMeter.ErrorTypeOf(error));
        }
    }

    /// <summary>The awaits keep the caller's context, so that every attempt in a grain runs on its scheduler.</summary>
    private async ValueTask<T> RetryAsync<T>(
        Func<IGridTransaction, Task<T>> body, GridTransactionOptions options, Activity? span, CancellationToken token)
    {
        long untilMs = NowMs + (long)options.Timeout.TotalMilliseconds;
        long availableByMs = Math.Min(untilMs, NowMs + (long)dispatcher.Options.Timeout.TotalMilliseconds);
        KeyReservation? reservation = null;
        try
        {
            for (int number = 1; ; number++)
            {
                token.ThrowIfCancellationRequested();
                span?.SetTag(GridAttributes.TransactionAttempts, number);
                (TransactionAttempt attempt, long beganMs) = (new(dispatcher, number, reservation, token), NowMs);
                T result;
                try
                {
                    result = await RunOnceAsync(body, attempt, options.Durability, token);
                }
                catch (GridUnavailableException failure) when (failure.IsOutage && number < options.MaxAttempts && NowMs < availableByMs)
                {
                    // A failover can fail a request early, without an effect, to keep the client's order.
                    await Task.Delay(BackoffAfter(number), dispatcher.Clock.Time, token);
                    continue;
                }

                if (attempt.Conflict is not { } conflict)
                    return result;
                dispatcher.Meter.OnTransactionConflict(conflict.Keyspace);
                long attemptMs = NowMs - beganMs;
                if (number >= options.MaxAttempts || NowMs >= untilMs)
                    throw GaveUp(number, conflict);
                if (number >= OptimisticAttempts && reservation is null && !await _session.Value.HasSilosBelowAsync(FormatLevels.Extended, token))
                    reservation = await TakeTurnAsync(untilMs, token) ?? throw GaveUp(number, conflict);
                if (reservation is not null)
                    await reservation.RenewAsync([conflict, .. attempt.Reads], attemptMs, token);
                else if (number > 1)
                    await Task.Delay(BackoffAfter(number), dispatcher.Clock.Time, token);
            }
        }
        finally
        {
            if (reservation is not null)
            {
                reservation.Release();
                _turn.Release();
            }
        }
    }

    /// <returns>The delegate's result, which counts only if the attempt has no conflict.</returns>
    private static async ValueTask<T> RunOnceAsync<T>(
        Func<IGridTransaction, Task<T>> body, TransactionAttempt attempt, Durability? durability, CancellationToken token)
    {
        (T result, ExceptionDispatchInfo? failure) = (default!, null);
        try
        {
            result = await body(attempt);
        }
        catch (Exception thrown)
        {
            failure = ExceptionDispatchInfo.Capture(thrown);
        }

        bool isComplete = attempt.End();
        token.ThrowIfCancellationRequested();
        if (failure is null && !isComplete)
            throw new InvalidOperationException("The transaction's delegate completed before its operations, so nothing was written. Await them all.");
        if (attempt.Conflict is null)
            await (failure is null ? attempt.CommitAsync(durability) : attempt.ValidateAsync());
        if (attempt.Conflict is null)
            failure?.Throw();
        return result;
    }

    private static GridConflictException GaveUp(int attempts, EntryName conflict) => new(
        $"A transaction was not applied, because other callers changed the entries that it read in each of {attempts} attempts, last in " +
        $"keyspace '{conflict.Keyspace}'. Retry later, make the transaction shorter, or use a procedure for entries with many writers.")
    {
        Keyspace = conflict.Keyspace,
    };

    private TimeSpan BackoffAfter(int attempts) =>
        TimeSpan.FromMilliseconds(dispatcher.NextJitter() * Math.Min(1 << Math.Min(attempts - 1, 16), MaxBackoffMs));

    /// <returns>Null if the time is up.</returns>
    private async Task<KeyReservation?> TakeTurnAsync(long untilMs, CancellationToken token) =>
        await _turn.WaitAsync((int)Math.Max(untilMs - NowMs, 0), token).ConfigureAwait(false)
            ? new KeyReservation(OpenSession, owner: (long)(dispatcher.NextJitter() * (1L << 53)))
            : null;

    private ClusterChannel OpenSession(string keyspace)
    {
        // A session that is created after the disposal must not be used. It holds no resources until then.
        OperationDispatcher session = _session.Value;
        ObjectDisposedException.ThrowIf(dispatcher.IsClosed, typeof(IGrid));
        return new ClusterChannel(new KeyspaceCalls(session, new ChangeFeeds(session), keyspace, options: null), serializer);
    }
}
