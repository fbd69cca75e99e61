using System.Data.Common;
using Grid.Client;
using Grid.EntityFrameworkCore;
using Grid.EntityFrameworkCore.Caching;
using Grid.EntityFrameworkCore.Caching.Lookups;
using Grid.EntityFrameworkCore.Databases;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Checks the SQL that SQL Server would get. No server is involved, and no connection is opened.</summary>
public sealed class SqlServerTests
{
    [Fact]
    public void Only_identity_keys_need_permission_for_explicit_values()
    {
        using ServerContext context = new(new Recorder());
        SqlDialect dialect = new(context);

        Assert.Equal("SET IDENTITY_INSERT [shop].[Invoice] ON", dialect.SetIdentityInsert(context.Set<Invoice>().EntityType, isOn: true));
        Assert.Null(dialect.SetIdentityInsert(context.Set<GridFence>().EntityType, isOn: true));
    }

    [Fact]
    public void Composite_keys_are_parameters()
    {
        using ServerContext context = new(new Recorder());
        EntityTable<(string, int), GridFence> table = new(context, "rows", BackingStoreMode.ReadOnly);

        string sql = table.Queries(context, [["a", 1]], QueryTrackingBehavior.NoTracking).Single().ToQueryString();

        Assert.Matches(@"WHERE \[g\].\[Keyspace\] = @\w+ AND \[g\].\[Shard\] = @\w+$", sql);
    }

    [Fact]
    public void A_store_locks_its_rows_and_the_cache_skips_a_locked_one()
    {
        using ServerContext context = new(new Recorder());
        EntityTable<long, Invoice> table = new(context, "rows", BackingStoreMode.ReadOnly);
        using DbCommand keys = table.KeyQueries(context, [[1L]]).Single().CreateDbCommand();
        CachedEntity cached = CachedEntity.Create(context, table.Type, new TableCatalog([]), new CacheTelemetry(null, null))!;

        Assert.Matches(@"AS \[i\]\s+WITH \(UPDLOCK, ROWLOCK\)\sWHERE", new SqlDialect(context).LockRows(keys.CommandText));
        Assert.EndsWith(
            "FROM [shop].[Invoice] WITH (UPDLOCK, ROWLOCK, READPAST) WHERE [Id] = @k0", cached.Probe.Sql, StringComparison.Ordinal);
        const string Find = "SELECT TOP(1) [i].[Id], [i].[Total]\r\nFROM [shop].[Invoice] AS [i]\r\nWHERE [i].[Id] = @p";
        Assert.True(cached.Query.ReadsOneTable($"{Find} AND [i].[IsDeleted] = CAST(0 AS bit) AND [i].[Kind] = N'it''s'"));
        Assert.False(cached.Query.ReadsOneTable($"{Find} AND [dbo].[IsVisible]([i].[Id]) = 1"));
    }

    [Fact]
    public async Task One_statement_moves_the_fences()
    {
        Recorder recorder = new();
        await using ServerContext context = new(recorder);
        FenceTable fences = new(context.Set<GridFence>().EntityType, new SqlDialect(context), "rows");

        await fences.TryMoveAsync(context, "", [new FenceMove(1, new(5, 1), new(5, 2))], CancellationToken.None);

        Assert.Equal(
            "UPDATE [shop].[GridFences] SET [Epoch] = CASE [Shard] WHEN @p0 THEN @p1 END, [Batch] = CASE [Shard] WHEN @p0 THEN @p2 END "
            + "WHERE [Keyspace] = @p3 AND (([Shard] = @p0 AND [Epoch] = @p4 AND [Batch] = @p5))",
            recorder.Sql);
    }

    private sealed class ServerContext(Recorder recorder) : DbContext
    {
        protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder) =>
            optionsBuilder.UseSqlServer().AddInterceptors(recorder);

        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.HasDefaultSchema("shop").AddGridFences().Entity<Invoice>();
    }

    private sealed class Recorder : DbConnectionInterceptor, IDbCommandInterceptor
    {
        public string? Sql { get; private set; }

        public override ValueTask<InterceptionResult> ConnectionOpeningAsync(
            DbConnection connection, ConnectionEventData eventData, InterceptionResult result, CancellationToken cancellationToken = default) =>
            new(InterceptionResult.Suppress());

        public ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
            DbCommand command, CommandEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
        {
            Sql = command.CommandText;
            return new(InterceptionResult<int>.SuppressWithResult(1));
        }
    }
}
