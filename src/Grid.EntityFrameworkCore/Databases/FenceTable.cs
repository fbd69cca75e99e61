using System.Data;
using System.Data.Common;
using Grid.Formats.Mutations;
using Grid.Formats.Stores;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Databases;

/// <summary>A change of a shard's fence that succeeds only if the fence is still the expected one.</summary>
internal readonly record struct FenceMove(int Shard, FencePosition From, FencePosition To);

/// <summary>
/// Reads and moves a keyspace's rows of <see cref="GridFence"/>. It uses SQL, so that save hooks never see them. Thread-safe.
/// </summary>
internal sealed class FenceTable(IEntityType type, SqlDialect dialect, string keyspace)
{
    /// <summary>How often a call tries to move fences that others keep moving.</summary>
    public const int MaxAttempts = 4;

    private readonly string _table = dialect.TableOf(type);
    private readonly string _keyspace = dialect.ColumnOf(type, nameof(GridFence.Keyspace));
    private readonly string _shard = dialect.ColumnOf(type, nameof(GridFence.Shard));
    private readonly string _epoch = dialect.ColumnOf(type, nameof(GridFence.Epoch));
    private readonly string _batch = dialect.ColumnOf(type, nameof(GridFence.Batch));

    public static DataException Contended() => new("The fence keeps moving. Another cluster may be using the same table.");

    public IQueryable<GridFence> Query(DbContext context)
    {
        string name = keyspace;
        return context.Set<GridFence>().AsNoTracking().IgnoreQueryFilters().Where(row => row.Keyspace == name);
    }

    /// <summary>Reads the fences outside a transaction, and creates the missing rows of some shards.</summary>
    public async Task<Dictionary<int, FencePosition>> ReadAsync(DbContext context, IEnumerable<int> shards, CancellationToken cancellation)
    {
        Dictionary<int, FencePosition> fences = await ExplainAsync(
            Query(context).ToDictionaryAsync(static row => row.Shard, static row => new FencePosition(row.Epoch, row.Batch), cancellation));
        string insert = $"INSERT INTO {_table} ({_keyspace}, {_shard}, {_epoch}, {_batch}) VALUES ({{0}}, {{1}}, 0, 0)";
        foreach (int shard in shards)
        {
            try
            {
                if (fences.TryAdd(shard, default))
                    await context.Database.ExecuteSqlRawAsync(insert, [keyspace, shard], cancellation);
            }
            catch (DbException failure) when (DatabaseErrors.ClassifyResponse(failure) == SaveOutcome.Blocked)
            {
                // Another primary has just created the row. If it has also moved the fence, the next move fails.
            }
        }

        return fences;
    }

    /// <summary>Moves fences with one statement. In a transaction, the rows stay locked, so the batches of a shard commit in order.</summary>
    /// <param name="context">The context.</param>
    /// <param name="prefix">Statements to send first, in the same command.</param>
    /// <param name="moves">The moves, each for another shard.</param>
    /// <param name="cancellation">Cancels the command.</param>
    /// <returns>False if any fence was not the expected one. The transaction must then be rolled back.</returns>
    public async Task<bool> TryMoveAsync(DbContext context, string prefix, FenceMove[] moves, CancellationToken cancellation)
    {
        List<object> parameters = [];
        string[] shards = Array.ConvertAll(moves, move => Parameter(move.Shard));
        IEnumerable<string> expected = moves.Zip(
            shards, (move, shard) =>
                $"({_shard} = {shard} AND {_epoch} = {Parameter(move.From.Epoch)} AND {_batch} = {Parameter(move.From.Number)})");
        string sql = $"{prefix}UPDATE {_table} SET {_epoch} = {Choose(static to => to.Epoch)}, {_batch} = {Choose(static to => to.Number)} "
            + $"WHERE {_keyspace} = {Parameter(keyspace)} AND ({string.Join(" OR ", expected)})";
        return await ExplainAsync(context.Database.ExecuteSqlRawAsync(sql, parameters, cancellation)) == moves.Length;

        string Choose(Func<FencePosition, long> part) =>
            $"CASE {_shard} {string.Concat(moves.Zip(shards, (move, shard) => $"WHEN {shard} THEN {Parameter(part(move.To))} "))}END";

        string Parameter(object value)
        {
            parameters.Add(value);
            return $"{{{parameters.Count - 1}}}";
        }
    }

    /// <summary>Determines whether a batch has committed, and keeps it from committing later. See <see cref="StoreBatch.IsSeal"/>.</summary>
    public async Task<SaveResult> SealAsync(DbContext context, StoreBatch batch, CancellationToken cancellation)
    {
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            FencePosition stored = (await ReadAsync(context, [batch.Shard], cancellation))[batch.Shard];
            if (stored == batch.Fence)
                return new SaveResult(SaveOutcome.Stored);
            if (stored.IsAfter(batch.Fence.Seal))
                return new SaveResult(SaveOutcome.Unknown, "a later batch has been stored since", stored.Epoch);
            if (stored == batch.Fence.Seal || await TryMoveAsync(context, "", [new(batch.Shard, stored, batch.Fence.Seal)], cancellation))
                return new SaveResult(SaveOutcome.RolledBack, "the fence shows that the batch was not committed") { Previous = stored };
        }

        throw Contended();
    }

    private static async Task<T> ExplainAsync<T>(Task<T> statement)
    {
        try
        {
            return await statement;
        }
        catch (DbException failure) when (DatabaseErrors.IsMissingTable(failure))
        {
            throw new DataException(
                "The fence table does not exist. Add a migration for AddGridFences(), and apply it to the database.", failure);
        }
    }
}
