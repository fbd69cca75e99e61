using System.Data;
using Grid.EntityFrameworkCore.Databases;
using Grid.Formats.Mutations;
using Grid.Formats.Stores;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;

namespace Grid.EntityFrameworkCore.Writing;

/// <summary>Commits the batches of several shards together with their fences, and classifies a failure.</summary>
/// <param name="context">The context, which this transaction has to itself.</param>
/// <param name="dialect">The database's SQL.</param>
/// <param name="fences">The keyspace's fences.</param>
/// <param name="timeout">The time after which Grid abandons the call.</param>
/// <param name="write">Applies changes in the transaction, and returns their rows.</param>
internal sealed class BatchTransaction(
    DbContext context, SqlDialect dialect, FenceTable fences, TimeSpan timeout, Func<RowChange[], Task<byte[]?[]>> write)
{
    /// <summary>Waits for locks are short, because other keys wait too. The primary retries a locked row by itself.</summary>
    private const int SharedLockWaitMs = 50;
    private const int SingleLockWaitMs = 200;

    private bool _hasSentCommit;

    /// <summary>Returns the result of each batch.</summary>
    /// <param name="batches">The batches.</param>
    /// <param name="entity">The name of the entity type, for errors.</param>
    /// <param name="cancellation">Cancels the transaction.</param>
    public Task<SaveResult[]> RunAsync(StoreBatch[] batches, string entity, CancellationToken cancellation) =>
        RunAsync(token => CommitAsync(batches, token), batches.Length, entity, cancellation);

    /// <summary>Returns the result that a change would have. It is rolled back, so it needs no fence.</summary>
    public async Task<SaveResult> TryAsync(RowChange change, string entity, CancellationToken cancellation) =>
        (await RunAsync(token => RollBackAsync(change, token), count: 1, entity, cancellation))[0];

    private async Task<SaveResult[]> RunAsync(
        Func<CancellationToken, Task<SaveResult[]>> transaction, int count, string entity, CancellationToken cancellation)
    {
        try
        {
            // The application's strategy retries only the failures that precede the commit and that no row has caused.
            return await context.Database.CreateExecutionStrategy().ExecuteAsync(AttemptAsync, cancellation);
        }
        catch (Exception failure)
        {
            return Fail(_hasSentCommit ? SaveOutcome.Failed : SaveOutcome.RolledBack, failure);
        }

        async Task<SaveResult[]> AttemptAsync(CancellationToken token)
        {
            await context.Database.OpenConnectionAsync(token);
            try
            {
                return await transaction(token);
            }
            catch (Exception failure) when (Classify(failure) is { } outcome)
            {
                return Fail(outcome, failure);
            }
            finally
            {
                await ResetSessionAsync();
            }
        }

        SaveResult[] Fail(SaveOutcome outcome, Exception failure)
        {
            SaveResult result = new(outcome, $"Cannot store {entity}: {DatabaseErrors.Describe(failure)}")
            {
                IsConflict = failure is RowConflictException,
            };
            return [.. Enumerable.Repeat(result, count)];
        }
    }

    private SaveOutcome? Classify(Exception failure)
    {
        if (_hasSentCommit)
            return DatabaseErrors.ClassifyResponse(failure) ?? SaveOutcome.Failed;

        // A driver can close its connection after it has failed to encode a value.
        bool isUsable = context.Database.GetDbConnection().State.HasFlag(ConnectionState.Open);
        return isUsable || failure.GetBaseException() is not InvalidOperationException ? DatabaseErrors.Classify(failure) : null;
    }

    /// <summary>Expects the fences that the primaries know, and reads them only if that fails.</summary>
    private async Task<SaveResult[]> CommitAsync(StoreBatch[] batches, CancellationToken cancellation)
    {
        int lockWaitMs = batches is [{ Changes.Count: <= 1 }] ? SingleLockWaitMs : SharedLockWaitMs;
        if (dialect.LimitSession(lockWaitMs) is { } limit)
            await context.Database.ExecuteSqlRawAsync(limit, cancellation);
        Dictionary<int, FencePosition> stored = batches.ToDictionary(static batch => batch.Shard, static batch => batch.Known.Confirmed);
        for (int attempt = 0; attempt < FenceTable.MaxAttempts; attempt++)
        {
            if (attempt > 0 || stored.ContainsValue(default))
                stored = await fences.ReadAsync(context, batches.Select(static batch => batch.Shard), cancellation);
            StoreBatch[] accepted = Array.FindAll(batches, batch => batch.Fence.IsAfter(stored[batch.Shard]));
            if (accepted.Length == 0)
                return ResultsOf(batches, stored, []);
            FenceMove[] moves = Array.ConvertAll(accepted, batch => new FenceMove(batch.Shard, stored[batch.Shard], batch.Fence));
            await using IDbContextTransaction transaction = await context.Database.BeginTransactionAsync(dialect.Isolation, cancellation);
            if (!await fences.TryMoveAsync(context, dialect.LimitTransaction(lockWaitMs, timeout), moves, cancellation))
                continue;
            byte[]?[] rows = await write([.. accepted.SelectMany(static batch => batch.Changes)]);
            _hasSentCommit = true;
            await transaction.CommitAsync(cancellation);
            return ResultsOf(batches, stored, rows);
        }

        throw FenceTable.Contended();
    }

    private async Task<SaveResult[]> RollBackAsync(RowChange change, CancellationToken cancellation)
    {
        await using IDbContextTransaction transaction = await context.Database.BeginTransactionAsync(dialect.Isolation, cancellation);
        if ((dialect.LimitSession(SingleLockWaitMs) ?? dialect.LimitTransaction(SingleLockWaitMs, timeout)) is { Length: > 0 } limit)
            await context.Database.ExecuteSqlRawAsync(limit, cancellation);
        await write([change]);
        if (dialect.IsPostgreSql)
            await context.Database.ExecuteSqlRawAsync("SET CONSTRAINTS ALL IMMEDIATE", cancellation);
        return [new SaveResult(SaveOutcome.Stored)];
    }

    private static SaveResult[] ResultsOf(StoreBatch[] batches, Dictionary<int, FencePosition> stored, byte[]?[] rows)
    {
        int end = 0;
        return Array.ConvertAll(batches, batch =>
        {
            FencePosition previous = stored[batch.Shard];
            if (!batch.Fence.IsAfter(previous))
                return new SaveResult(
                    SaveOutcome.Fenced, "The database has a later fence. Another cluster may be using the table", previous.Epoch);
            end += batch.Changes.Count;
            return new SaveResult(SaveOutcome.Stored) { Rows = rows[(end - batch.Changes.Count)..end], Previous = previous };
        });
    }

    private async Task ResetSessionAsync()
    {
        try
        {
            if (dialect.ResetSession is { } reset && context.Database.GetDbConnection().State == ConnectionState.Open)
                await context.Database.ExecuteSqlRawAsync(reset);
            await context.Database.CloseConnectionAsync();
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // The session has ended with its connection, which must not change the outcome.
        }
    }
}
