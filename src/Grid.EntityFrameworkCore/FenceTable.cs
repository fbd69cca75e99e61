using System.Data;
using System.Data.Common;
using System.Globalization;
using Grid.Client;
using Microsoft.EntityFrameworkCore;

namespace Grid.EntityFrameworkCore;

/// <summary>Advances the rows of <see cref="GridFence"/>.</summary>
internal static class FenceTable
{
    /// <summary>Advances a fence in the context's transaction. The row stays locked, so the batches of a shard commit in order.</summary>
    /// <returns>Null on success, or the stored fence if it is not lower.</returns>
    public static async Task<GridFence?> AdvanceAsync(
        DbContext context, BackingStoreFence fence, TimeSpan timeout, CancellationToken cancellationToken)
    {
        await LimitIdleTimeAsync(context, timeout, cancellationToken);
        (string keyspace, int shard, long epoch, long batch) = fence;
        IQueryable<GridFence> own = context.Set<GridFence>().Where(row => row.Keyspace == keyspace && row.Shard == shard);
        int updated;
        try
        {
            updated = await own.Where(row => row.Epoch < epoch || (row.Epoch == epoch && row.Batch < batch)).ExecuteUpdateAsync(
                set => set.SetProperty(row => row.Epoch, epoch).SetProperty(row => row.Batch, batch), cancellationToken);
        }
        catch (DbException failure) when (DatabaseErrors.IsMissingTable(failure))
        {
            throw new DataException(
                "The fence table does not exist. Add a migration for AddGridFences(), and apply it to the database.", failure);
        }

        if (updated > 0)
            return null;
        GridFence? stored = await own.AsNoTracking().SingleOrDefaultAsync(cancellationToken);
        if (stored is not null && !fence.IsAfter(stored.Epoch, stored.Batch))
            return stored;

        // If another primary has just inserted the row, this fails, and Grid retries the batch.
        context.Add(new GridFence { Keyspace = keyspace, Shard = shard, Epoch = epoch, Batch = batch });
        await context.SaveChangesAsync(cancellationToken);
        return null;
    }

    /// <summary>
    /// Makes PostgreSQL abort the transaction if its silo is paused or loses power. The fence's lock would otherwise block the next primary
    /// until TCP detects the loss, which takes two hours by default.
    /// </summary>
    private static async Task LimitIdleTimeAsync(DbContext context, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!context.IsPostgreSql())
            return;
        string sql = string.Create(
            CultureInfo.InvariantCulture, $"SET LOCAL idle_in_transaction_session_timeout = {(long)timeout.TotalMilliseconds}");
        await context.Database.ExecuteSqlRawAsync(sql, cancellationToken);
    }
}
