using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>Forwards the synchronous and asynchronous events of EF Core to a <see cref="WriteTracker"/>. Thread-safe.</summary>
internal sealed class WriteInterceptor(WriteTracker writes) : ISaveChangesInterceptor, IDbCommandInterceptor, IDbTransactionInterceptor
{
    public WriteTracker Writes => writes;

    public InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        writes.OnSaving(eventData.Context!);
        return result;
    }

    public ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken) =>
        new(SavingChanges(eventData, result));

    public int SavedChanges(SaveChangesCompletedEventData eventData, int result) => After(writes.OnSavedAsync(eventData.Context!), result);

    public ValueTask<int> SavedChangesAsync(SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken) =>
        AfterAsync(writes.OnSavedAsync(eventData.Context!), result);

    public void SaveChangesFailed(DbContextErrorEventData eventData) => Wait(writes.OnSaveFailedAsync(eventData.Context!));

    public Task SaveChangesFailedAsync(DbContextErrorEventData eventData, CancellationToken cancellationToken) =>
        writes.OnSaveFailedAsync(eventData.Context!);

    public void SaveChangesCanceled(DbContextEventData eventData) => Wait(writes.OnSaveFailedAsync(eventData.Context!));

    public Task SaveChangesCanceledAsync(DbContextEventData eventData, CancellationToken cancellationToken) =>
        writes.OnSaveFailedAsync(eventData.Context!);

    public InterceptionResult ThrowingConcurrencyException(ConcurrencyExceptionEventData eventData, InterceptionResult result)
    {
        if (eventData is RelationalConcurrencyExceptionEventData relational)
            writes.OnConflict(eventData.Context!, relational.Command);
        return result;
    }

    public ValueTask<InterceptionResult> ThrowingConcurrencyExceptionAsync(
        ConcurrencyExceptionEventData eventData, InterceptionResult result, CancellationToken cancellationToken) =>
        new(ThrowingConcurrencyException(eventData, result));

    public InterceptionResult<DbDataReader> ReaderExecuting(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result) =>
        After(writes.OnExecutingAsync(command, eventData, CancellationToken.None), result);

    public ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result, CancellationToken cancellationToken) =>
        AfterAsync(writes.OnExecutingAsync(command, eventData, cancellationToken), result);

    public InterceptionResult DataReaderClosing(DbCommand command, DataReaderClosingEventData eventData, InterceptionResult result) =>
        After(writes.OnEndedAsync(command, eventData.DataReader, isAsync: false), result);

    public ValueTask<InterceptionResult> DataReaderClosingAsync(
        DbCommand command, DataReaderClosingEventData eventData, InterceptionResult result) =>
        AfterAsync(writes.OnEndedAsync(command, eventData.DataReader, isAsync: true), result);

    public InterceptionResult<int> NonQueryExecuting(DbCommand command, CommandEventData eventData, InterceptionResult<int> result) =>
        After(writes.OnExecutingAsync(command, eventData, CancellationToken.None), result);

    public ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken) =>
        AfterAsync(writes.OnExecutingAsync(command, eventData, cancellationToken), result);

    public int NonQueryExecuted(DbCommand command, CommandExecutedEventData eventData, int result) =>
        After(writes.OnExecutedAsync(command, eventData, result), result);

    public ValueTask<int> NonQueryExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, int result, CancellationToken cancellationToken) =>
        AfterAsync(writes.OnExecutedAsync(command, eventData, result), result);

    public void CommandFailed(DbCommand command, CommandErrorEventData eventData) => Wait(writes.OnFailedAsync(command, isAsync: false));

    public Task CommandFailedAsync(DbCommand command, CommandErrorEventData eventData, CancellationToken cancellationToken) =>
        writes.OnFailedAsync(command, isAsync: true);

    public void CommandCanceled(DbCommand command, CommandEndEventData eventData) => Wait(writes.OnFailedAsync(command, isAsync: false));

    public Task CommandCanceledAsync(DbCommand command, CommandEndEventData eventData, CancellationToken cancellationToken) =>
        writes.OnFailedAsync(command, isAsync: true);

    public DbTransaction TransactionStarted(DbConnection connection, TransactionEndEventData eventData, DbTransaction result)
    {
        writes.OnStarted(result);
        return result;
    }

    public ValueTask<DbTransaction> TransactionStartedAsync(
        DbConnection connection, TransactionEndEventData eventData, DbTransaction result, CancellationToken cancellationToken) =>
        new(TransactionStarted(connection, eventData, result));

    public InterceptionResult TransactionCommitting(DbTransaction transaction, TransactionEventData eventData, InterceptionResult result) =>
        After(writes.OnCommittingAsync(transaction), result);

    public ValueTask<InterceptionResult> TransactionCommittingAsync(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result, CancellationToken cancellationToken) =>
        AfterAsync(writes.OnCommittingAsync(transaction), result);

    public void TransactionCommitted(DbTransaction transaction, TransactionEndEventData eventData) =>
        Wait(writes.OnCommittedAsync(transaction));

    public Task TransactionCommittedAsync(
        DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken) =>
        writes.OnCommittedAsync(transaction);

    public void TransactionFailed(DbTransaction transaction, TransactionErrorEventData eventData)
    {
        if (eventData.Action == nameof(transaction.Commit))
            writes.OnCommitFailed(transaction);
    }

    public Task TransactionFailedAsync(DbTransaction transaction, TransactionErrorEventData eventData, CancellationToken cancellationToken)
    {
        TransactionFailed(transaction, eventData);
        return Task.CompletedTask;
    }

    private static void Wait(Task task) => task.GetAwaiter().GetResult();

    private static T After<T>(Task task, T result)
    {
        Wait(task);
        return result;
    }

    private static async ValueTask<T> AfterAsync<T>(Task task, T result)
    {
        await task.ConfigureAwait(false);
        return result;
    }
}
