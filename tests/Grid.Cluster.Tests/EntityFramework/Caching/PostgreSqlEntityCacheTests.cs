using System.Data.Common;
using System.Transactions;
using Grid.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework.Caching;

public sealed class PostgreSqlEntityCacheTests(PostgreSqlDatabase database) : EntityCacheTests(database), IClassFixture<PostgreSqlDatabase>
{
    [Fact]
    public async Task A_snapshot_neither_reads_nor_fills_the_cache()
    {
        await using ClinicContext context = App.Open();
        await using IDbContextTransaction snapshot =
            await context.Database.BeginTransactionAsync(System.Data.IsolationLevel.RepeatableRead);
        await context.Wards.CountAsync();
        await App.SaveAsync(AddBed);
        for (int i = 0; i < 2; i++)
        {
            context.ChangeTracker.Clear();
            Assert.Equal((10, 11), ((await context.Wards.FindCachedAsync(Ward.Id))!.Beds, await BedsAsync()));
        }
    }

    [Fact]
    public async Task An_ambient_transaction_can_commit_the_statements_before_a_conflict()
    {
        using (TransactionScope scope = new(TransactionScopeAsyncFlowOption.Enabled))
        {
            await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => App.SaveAsync(context =>
            {
                AddBed(context);
                context.Update(new Ward { Id = int.MaxValue });
            }));
            scope.Complete();
        }

        Assert.Equal(11, await BedsAsync());
    }

    [Fact]
    public async Task An_ambient_transaction_cannot_commit_after_a_failed_invalidation()
    {
        ClinicApp app = Start(grid: new UnreachableGrid(Client));
        await Assert.ThrowsAsync<TransactionAbortedException>(async () =>
        {
            using TransactionScope scope = new(TransactionScopeAsyncFlowOption.Enabled);
            await Assert.ThrowsAsync<DbUpdateException>(() => app.SaveAsync(AddBed));
            scope.Complete();
        });

        Assert.Equal(10, await BedsAsync(app));
    }

    [Theory]
    [InlineData(false, 10)]
    [InlineData(true, 11)]
    public async Task A_save_joins_a_transaction_that_was_begun_on_the_connection(bool commits, int beds)
    {
        await using ClinicContext context = App.Open();
        await context.Database.OpenConnectionAsync();
        await using DbTransaction transaction = await context.Database.GetDbConnection().BeginTransactionAsync();
        AddBed(context);
        await context.SaveChangesAsync();
        Assert.Equal(10, await BedsAsync());

        await (commits ? transaction.CommitAsync() : transaction.RollbackAsync());

        Assert.Equal(beds, await BedsAsync());
    }

    [Fact]
    public async Task A_script_reports_its_commit_after_a_failed_invalidation()
    {
        ClinicApp app = Start(grid: new UnreachableGrid(Client));
        await using ClinicContext context = app.Open();
        DbUpdateException failure = await Assert.ThrowsAsync<DbUpdateException>(
            () => context.Database.ExecuteSqlAsync($"""BEGIN; UPDATE wards SET beds = 11 WHERE "Id" = {Ward.Id}; COMMIT"""));

        Assert.Contains("is committed", failure.Message, StringComparison.Ordinal);
        Assert.Equal(11, await BedsAsync(app));
    }

    [Theory]
    [InlineData("reader", "SELECT ON wards TO reader", "permission denied")]
    [InlineData(
        "tenant", "ALL ON wards TO tenant; ALTER TABLE wards ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON wards USING (true)",
        "row-level")]
    public async Task A_user_who_cannot_lock_rows_or_has_a_policy_reads_the_database(string user, string grant, string reason)
    {
        await using ClinicContext context = ClinicApp.OpenPlain(Use);
        string sql = $"CREATE USER {user}; GRANT {grant}";
        await context.Database.ExecuteSqlRawAsync(sql);
        ClinicApp app = Start(use: options => options.UseNpgsql($"{context.Database.GetConnectionString()};Username={user}"));

        Assert.Equal((10, 10, 0), (await BedsAsync(app), await BedsAsync(app), app.Hits));
        Assert.Contains(reason, Assert.Single(app.Log), StringComparison.Ordinal);
    }
}
