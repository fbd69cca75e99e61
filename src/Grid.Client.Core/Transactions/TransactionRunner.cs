using System.Diagnostics;
using Grid.Client.Commands;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Client.Telemetry;
using Grid.Transport.Telemetry;

namespace Grid.Client.Transactions;

/// <summary>Starts the interactive transactions of one client, and owns the state that they share. Thread-safe.</summary>
internal sealed class TransactionRunner(OperationDispatcher dispatcher, IGridSerializer serializer) : IAsyncDisposable
{
    /// <summary>The number of conflicts after which a transaction reserves its keys.</summary>
    public const int OptimisticAttempts = 3;

    private static readonly GridTransactionOptions Defaults = new();

    /// <summary>Transactions with reservations run one at a time, so that they never wait for each other in a pipeline.</summary>
    private readonly SemaphoreSlim _turn = new(1);
    private readonly Lazy<OperationDispatcher> _session = new(dispatcher.CreateSession);

    public OperationDispatcher Dispatcher => dispatcher;

    public RivalQueue Rivals { get; } = new();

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

    /// <summary>Waits until a transaction may reserve keys. It must then call <see cref="EndTurn"/>.</summary>
    /// <returns>Null after the timeout.</returns>
    public async Task<KeyReservation?> TakeTurnAsync(TimeSpan timeout, CancellationToken token) =>
        await _turn.WaitAsync(timeout < TimeSpan.Zero ? TimeSpan.Zero : timeout, token).ConfigureAwait(false)
            ? new KeyReservation(OpenSession, owner: (long)(dispatcher.NextJitter() * (1L << 53)))
            : null;

    public void EndTurn(KeyReservation reservation)
    {
        reservation.Release();
        _turn.Release();
    }

    public ValueTask DisposeAsync() => _session.IsValueCreated ? _session.Value.DisposeAsync() : default;

    private async ValueTask<T> MeasureAsync<T>(Func<IGridTransaction, Task<T>> body, GridTransactionOptions options, CancellationToken token)
    {
        (long began, Activity? span) = (dispatcher.Meter.Now(), GridSpans.StartTransaction());
        Exception? error = null;
        try
        {
            using TransactionRun run = new(this, options, span, token);
            return await run.RunAsync(body).ConfigureAwait(false);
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

    private ClusterChannel OpenSession(string keyspace)
    {
        // A session that is created after the disposal must not be used. It holds no resources until then.
        OperationDispatcher session = _session.Value;
        ObjectDisposedException.ThrowIf(dispatcher.IsClosed, typeof(IGrid));
        return new ClusterChannel(new KeyspaceCalls(session, new ChangeFeeds(session), keyspace, options: null), serializer);
    }
}
