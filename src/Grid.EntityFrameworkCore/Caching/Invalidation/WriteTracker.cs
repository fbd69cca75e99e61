using System.Data;
using System.Data.Common;
using System.Runtime.CompilerServices;
using Grid.EntityFrameworkCore.Databases;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>Invalidates changed rows after their statements have locked them, and before their commit. Thread-safe.</summary>
/// <remarks>
/// A statement that would commit by itself gets a transaction. In the application's transaction, the invalidation ends each save or
/// statement, because the commit can bypass EF Core. Synchronous callers block on these tasks, which never resume on the caller's context.
/// </remarks>
internal sealed class WriteTracker(RowCache cache, TableCatalog tables, StoreEvictions stores)
{
    private readonly ConditionalWeakTable<DbContext, ContextWrites> _contexts = [];
    private readonly ConditionalWeakTable<DbTransaction, TransactionWrites> _transactions = [];
    private readonly ConditionalWeakTable<DbCommand, Statement> _statements = [];

    public TableCatalog Tables => tables;

    public void OnSaving(DbContext context) => _contexts.GetOrCreateValue(context).Save = null;

    public Task OnSavedAsync(DbContext context)
    {
        OnSaving(context);
        return _contexts.GetOrCreateValue(context).Take()?.InvalidateAsync() ?? Task.CompletedTask;
    }

    /// <summary>Without a savepoint, the application can still commit the statements that preceded a failure.</summary>
    public async Task OnSaveFailedAsync(DbContext context)
    {
        OnSaving(context);
        TransactionWrites? writes = _contexts.GetOrCreateValue(context).Take();
        if (writes is { HasFailed: false } && (writes.Ambient is not null || context.Database.CurrentTransaction is not null))
            await writes.InvalidateAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>EF Core reports no end of a save with a conflict. An old cached row can also be the conflict's cause.</summary>
    public void OnConflict(DbContext context, DbCommand command)
    {
        ContextWrites state = _contexts.GetOrCreateValue(context);
        if (state.Save is { IsEmpty: false } changes && state.Take() is { } writes)
            _statements.TryAdd(command, new Statement(changes, writes, IsAutocommit: false, Own: null));
        state.Save = null;
    }

    public async Task OnExecutingAsync(DbCommand command, CommandEventData data, CancellationToken cancellation)
    {
        if (data.Context is not { } context || ChangesOf(context, command, data.CommandSource) is not { IsEmpty: false } changes)
            return;
        TransactionWrites? open = FindTransaction(context, command.Transaction);
        TransactionWrites writes = open ?? new TransactionWrites(cache, stores);
        writes.Add(changes);
        await stores.AcquireLeasesAsync(changes.Evictions).ConfigureAwait(false);
        if (open is not null && data.CommandSource == CommandSource.SaveChanges)
        {
            _contexts.GetOrCreateValue(context).Transaction = open;
            return;
        }

        DbTransaction? own = null;
        bool isAutocommit = open is null;
        bool canBegin = !IsRaw(data.CommandSource) || (!changes.IsMigration && SqlText.CanRunInTransaction(command.CommandText));
        if (open is null && changes.HasTokens && canBegin)
        {
            own = await BeginAsync(command.Connection!, data, changes, cancellation).ConfigureAwait(false);
            isAutocommit = own is not null;
            command.Transaction = own;
        }

        _statements.AddOrUpdate(command, new Statement(changes, writes, isAutocommit, own));
    }

    /// <summary>Ends a command that has returned a count. For raw SQL, that can be the count of only one statement.</summary>
    public Task OnExecutedAsync(DbCommand command, CommandExecutedEventData data, int rows)
    {
        if (rows == 0 && !IsRaw(data.CommandSource) && _statements.TryGetValue(command, out Statement? statement))
            statement.Writes.Remove(statement.Changes);
        return OnEndedAsync(command, reader: null, data.IsAsync);
    }

    public async Task OnEndedAsync(DbCommand command, DbDataReader? reader, bool isAsync)
    {
        if (!_statements.TryGetValue(command, out Statement? statement))
            return;
        try
        {
            // The reader's later statements may still be running.
            if (reader is not null)
                await RunAsync(isAsync, reader.CloseAsync, reader.Close).ConfigureAwait(false);
            await statement.Writes.InvalidateAsync().ConfigureAwait(false);

            // If a failure has ended the transaction, its exception is already on the way to the caller.
            if (statement.Own is { } own && command.Connection?.State == ConnectionState.Open && own.Connection is not null)
                await RunAsync(isAsync, () => own.CommitAsync(), own.Commit).ConfigureAwait(false);
        }
        catch (DbUpdateException failure) when (statement is { IsAutocommit: true, Own: null })
        {
            statement.Writes.OnInDoubt();
            throw new DbUpdateException(
                "The SQL has run outside a transaction and is committed, so do not repeat it. Its cached rows could not be invalidated. "
                + "Call InvalidateCacheAsync when Grid is available, and start the host before seeding.", failure.InnerException);
        }
        catch (Exception failure) when (statement.IsAutocommit && failure is not DbUpdateException)
        {
            statement.Writes.OnInDoubt();
            throw;
        }
        finally
        {
            await OnFailedAsync(command, isAsync).ConfigureAwait(false);
        }

        if (statement.IsAutocommit)
            await statement.Writes.EvictAsync().ConfigureAwait(false);
    }

    /// <summary>Forgets a command, and rolls its own transaction back unless that has committed.</summary>
    public async Task OnFailedAsync(DbCommand command, bool isAsync)
    {
        if (_statements.Remove(command, out Statement? statement) && statement.Own is { } own)
            await RunAsync(isAsync, () => own.DisposeAsync().AsTask(), own.Dispose).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>A driver can reuse the object of a transaction that was rolled back.</summary>
    public void OnStarted(DbTransaction transaction) => _transactions.Remove(transaction);

    public Task OnCommittingAsync(DbTransaction transaction) =>
        _transactions.TryGetValue(transaction, out TransactionWrites? writes) ? writes.InvalidateAsync() : Task.CompletedTask;

    public Task OnCommittedAsync(DbTransaction transaction) =>
        _transactions.Remove(transaction, out TransactionWrites? writes) ? writes.EvictAsync() : Task.CompletedTask;

    public void OnCommitFailed(DbTransaction transaction)
    {
        if (_transactions.TryGetValue(transaction, out TransactionWrites? writes))
            writes.OnInDoubt();
    }

    /// <summary>Invalidates the tables of an entity type at the application's request.</summary>
    public async Task InvalidateAsync(DbContext context, IEntityType type)
    {
        if (!context.Database.IsRelational())
            return;
        TransactionWrites? open = FindTransaction(context, context.Database.CurrentTransaction?.GetDbTransaction());
        TransactionWrites writes = open ?? new TransactionWrites(cache, stores);

        // Only an open connection is certain to know its database.
        await context.Database.OpenConnectionAsync().ConfigureAwait(false);
        ChangeSet changes = new(tables, stores.Keyspaces, CacheKeys.OfDatabase(context.Database.GetDbConnection()));
        await context.Database.CloseConnectionAsync().ConfigureAwait(false);
        changes.AddTables(type.GetDerivedTypesInclusive().SelectMany(tables.MappingsOf).Select(static mapping => mapping.Table));
        writes.Add(changes);
        await stores.AcquireLeasesAsync(changes.Evictions).ConfigureAwait(false);
        await writes.InvalidateAsync().ConfigureAwait(false);
        if (open is null)
            await writes.EvictAsync().ConfigureAwait(false);
    }

    private static bool IsRaw(CommandSource source) =>
        source is CommandSource.ExecuteSqlRaw or CommandSource.FromSqlQuery or CommandSource.Migrations;

    /// <summary>Returns null if the application has begun a transaction on the connection without passing it to EF Core.</summary>
    /// <remarks>
    /// Npgsql runs every command in such a transaction, and reveals it only by refusing another. Its commit is never reported, so a
    /// statement that needs evictions still fails.
    /// </remarks>
    private static async Task<DbTransaction?> BeginAsync(
        DbConnection connection, CommandEventData data, ChangeSet changes, CancellationToken cancellation)
    {
        try
        {
            return data.IsAsync
                ? await connection.BeginTransactionAsync(cancellation).ConfigureAwait(false)
                : connection.BeginTransaction();
        }
        catch (InvalidOperationException) when (changes.Evictions.Count == 0 && new SqlDialect(data.Context!).IsPostgreSql)
        {
            return null;
        }
    }

    private static async Task RunAsync(bool isAsync, Func<Task> asynchronous, Action synchronous)
    {
        if (isAsync)
            await asynchronous().ConfigureAwait(false);
        else
            synchronous();
    }

    private ChangeSet? ChangesOf(DbContext context, DbCommand command, CommandSource source)
    {
        bool isBulk = source is CommandSource.ExecuteUpdate or CommandSource.ExecuteDelete;
        bool isMigration = source == CommandSource.Migrations;
        bool isStatement = isBulk || isMigration || (IsRaw(source) && SqlText.CanWrite(command.CommandText));
        if (StoreInvalidations.Running.TryGetValue(context, out ChangeSet? ofStore))
        {
            if (isStatement)
                ofStore?.AddStatement(context.Model, command.CommandText);
            return null;
        }

        if (source == CommandSource.SaveChanges)
            return _contexts.GetOrCreateValue(context).Save ??= Collect();
        return isStatement ? Collect() : null;

        ChangeSet Collect()
        {
            // A store cannot reload its entries while their table is being migrated.
            ChangeSet changes = new(tables, isMigration ? [] : stores.Keyspaces, CacheKeys.OfDatabase(command.Connection!))
            {
                IsMigration = isMigration,
            };
            if (source == CommandSource.SaveChanges)
                changes.AddEntries(context);
            else
                changes.AddStatement(context.Model, command.CommandText);
            return changes;
        }
    }

    /// <summary>Returns null if each statement commits by itself. SQLite ignores ambient transactions.</summary>
    private TransactionWrites? FindTransaction(DbContext context, DbTransaction? transaction)
    {
        if (transaction is not null)
            return _transactions.GetOrAdd(transaction, _ => new TransactionWrites(cache, stores));
        if (context.AmbientTransaction() is not { } ambient || new SqlDialect(context).IsSqlite)
            return null;
        TransactionWrites? known = _contexts.GetOrCreateValue(context).Transaction;
        return known?.Ambient == ambient ? known : new TransactionWrites(cache, stores) { Ambient = ambient };
    }

    /// <param name="Changes">The rows that the command can change.</param>
    /// <param name="Writes">The writes of its transaction.</param>
    /// <param name="IsAutocommit">Whether the application has no transaction.</param>
    /// <param name="Own">The transaction that was begun for the command, or null.</param>
    private sealed record Statement(ChangeSet Changes, TransactionWrites Writes, bool IsAutocommit, DbTransaction? Own);

    private sealed class ContextWrites
    {
        /// <summary>The changes of the running save, from its first command on.</summary>
        public ChangeSet? Save { get; set; }

        /// <summary>The transaction in which that save has run commands.</summary>
        public TransactionWrites? Transaction { get; set; }

        public TransactionWrites? Take()
        {
            TransactionWrites? taken = Transaction;
            Transaction = null;
            return taken;
        }
    }
}
