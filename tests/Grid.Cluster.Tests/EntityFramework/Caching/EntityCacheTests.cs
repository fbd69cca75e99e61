using System.Data.Common;
using System.Text;
using System.Text.Json;
using Grid.Client;
using Grid.Cluster.Tests.Replication;
using Grid.EntityFrameworkCore;
using Grid.Testing;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework.Caching;

/// <summary>Tests the entity cache against a real database. Each test has its own rows and its own grid.</summary>
public abstract class EntityCacheTests(TestDatabase database) : IAsyncLifetime
{
    private readonly List<ClinicApp> _apps = [];

    private protected InProcessGrid Client { get; } =
        new(null, static grid => grid.ShardCount = 4, static own => own.Timeout = Until.Limit);

    private protected ClinicApp App => field ??= Start();

    private protected Ward Ward { get; } = new() { Beds = 10 };

    public async ValueTask InitializeAsync()
    {
        await using ClinicContext context = ClinicApp.OpenPlain(Use);
        await context.Database.EnsureCreatedAsync();
        await App.SaveAsync(own => own.Add(Ward));
        await CacheAsync<Ward>(Ward.Id);
    }

    public async ValueTask DisposeAsync()
    {
        _apps.ForEach(static app => app.Dispose());
        await Client.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task Every_read_has_a_current_state_despite_rollbacks_kills_evictions_and_a_failover()
    {
        foreach (int seed in Seeds.From(0, count: 1))
        {
            await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(shards: 6));
            await cluster.UntilHealthyAsync(copies: 2);
            InProcessSiloHandle victim = cluster.PrimaryOf(seed % cluster.Shards);
            IGrid[] grids = [.. cluster.Silos.Except([victim]).Select(silo => cluster.ServicesOf(silo).GetRequiredService<IGrid>())];
            CacheRun run = new(seed, Use, grids)
            {
                Fault = async () =>
                {
                    await cluster.KillAsync(victim);
                    await cluster.UntilHealthyAsync(copies: 2);
                },
            };
            await run.RunAsync();
            Assert.Empty(run.Violations);
        }
    }

    [Fact]
    public async Task Deleting_a_key_after_each_save_fails_the_same_check()
    {
        CacheRun run = new(seed: 0, Use, Client) { DeletesAfterSave = true };
        await run.RunAsync();
        Assert.NotEmpty(run.Violations);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_hit_equals_the_result_of_Find_and_holds_only_the_values_of_the_provider(bool retries)
    {
        ClinicApp app = Start(use: options => database.Use(options, "clinic", retries));
        Inpatient added = new() { Diagnosis = "secret", Password = "x", Address = new("Oslo", "A"), Visits = [new()] };
        await app.SaveAsync(context => context.Add(added));
        await using ClinicContext plain = ClinicApp.OpenPlain(Use);
        string expected = JsonSerializer.Serialize<object?>(await plain.Patients.FindAsync(added.Id));

        for (int i = 0; i < 2; i++)
        {
            Assert.Equal(expected, JsonSerializer.Serialize<object?>(await app.FindAsync<Patient>(added.Id)));
            Assert.Equal(expected, JsonSerializer.Serialize(await app.FindAsync<Inpatient>(added.Id)));
        }

        Assert.Empty(app.Log);
        Assert.Equal(2, app.Hits);
        string stored = string.Concat(
            await Client.GetKeyspace("entity-cache").ScanAsync().Select(entry => Encoding.UTF8.GetString(entry.Value.Span)).ToArrayAsync());
        Assert.Contains("\"Diagnosis\":\"736563726574\"", stored, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", stored, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_kind_of_change_invalidates_its_row()
    {
        Patient added = new() { WardId = Ward.Id, Visits = [new()] };
        await App.SaveAsync(context => context.Add(added));
        Action<ClinicContext, Patient>[] changes =
        [
            static (_, patient) => patient.Address = new("Oslo", "A"),
            static (_, patient) => patient.Address = new("Rome", "B"),
            static (_, patient) => patient.Address = null,
            static (_, patient) => patient.Visits[0].Contacts.Add(new("1")),
            static (_, patient) => patient.Visits[0].Contacts.Clear(),
            static (_, patient) => patient.Visits.Clear(),
            static (_, patient) => patient.Limits = new(1, 2),
            static (context, _) => context.Patients.ExecuteUpdate(set => set.SetProperty(row => row.Diagnosis, "bulk")),
            static (context, _) => context.Database.ExecuteSql($"""UPDATE "Patients" SET "Password" = 'raw'"""),
            static (context, _) =>
                Assert.NotEmpty(context.Database.SqlQuery<int>($"""UPDATE "Patients" SET "Password" = '' RETURNING 1""").ToList()),
            static (context, patient) => context.Remove(patient),
        ];
        foreach (Action<ClinicContext, Patient> change in changes)
        {
            string before = JsonSerializer.Serialize(await CacheAsync<Patient>(added.Id));
            await using ClinicContext context = App.Open();
            change(context, (await context.Patients.FindCachedAsync(added.Id))!);
            context.SaveChanges();
            Assert.NotEqual(before, JsonSerializer.Serialize(await App.FindAsync<Patient>(added.Id)));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_delete_invalidates_the_rows_that_it_cascades_to(bool isBulk)
    {
        Patient patient = new() { WardId = Ward.Id };
        await App.SaveAsync(context => context.Add(patient));
        await CacheAsync<Patient>(patient.Id);

        await App.SaveAsync(isBulk ? context => context.Wards.Where(row => row.Id == Ward.Id).ExecuteDelete() : own => own.Remove(Ward));

        Assert.Null(await App.FindAsync<Ward>(Ward.Id));
        Assert.Null(await App.FindAsync<Patient>(patient.Id));
    }

    [Fact]
    public async Task Another_spelling_of_a_key_and_a_replaced_entity_invalidate_the_row()
    {
        await App.SaveAsync(static context => context.Add(new Drug("ada", 5, 1)));
        await CacheAsync<Drug>("Ada", 5);
        await App.SaveAsync(static context => context.Update(new Drug("ADA", 5, 2)));
        Drug old = await CacheAsync<Drug>("Ada", 5);

        await App.SaveAsync(context => context.Remove(old).Context.Add(old with { Stock = 3 }));

        Assert.Equal((2, 3), (old.Stock, (await CacheAsync<Drug>("Ada", 5)).Stock));
    }

    [Fact]
    public async Task A_change_by_a_later_save_hook_is_invalidated()
    {
        await Start(later: new SaveHook(AddBed)).SaveAsync(static _ => { });
        Assert.Equal(11, await BedsAsync());
    }

    [Fact]
    public async Task A_load_that_a_commit_overtakes_is_not_served()
    {
        await App.SaveAsync(AddBed);
        Lazy<Task> save = new(() => App.SaveAsync(AddBed));
        ClinicApp slow = Start(use: options => Use(options.AddInterceptors(new Steps(_ => save.Value))));

        Assert.Equal(11, (await slow.FindAsync<Ward>(Ward.Id))!.Beds);
        Assert.Equal(12, await BedsAsync());
    }

    [Fact]
    public async Task A_transaction_can_outlast_everything_in_Grid_and_commit_without_EF_Core()
    {
        await using ClinicContext context = App.Open();
        await using IDbContextTransaction transaction = await context.Database.BeginTransactionAsync();
        AddBed(context);
        await context.SaveChangesAsync();
        await Client.GetKeyspace("entity-cache").ClearAsync();
        context.ChangeTracker.Clear();

        Assert.Equal(11, (await context.Wards.FindCachedAsync(Ward.Id))!.Beds);
        Assert.Equal(10, await BedsAsync());
        await transaction.GetDbTransaction().CommitAsync();

        Assert.Equal(11, await BedsAsync());
    }

    [Fact]
    public async Task A_retried_save_invalidates_again()
    {
        FirstCommit failure = new(isAfter: false, static () => throw new IOException("The connection was lost."));
        ClinicApp app = Start(use: options => database.Use(options, "clinic", retries: true), later: failure);
        await using ClinicContext context = app.Open();
        AddBed(context);
        context.Add(new Ward());
        context.Database.GetDbConnection().StateChange += (_, _) => Refill();

        await context.SaveChangesAsync();

        Assert.Equal((2, 11), (failure.Commits, await BedsAsync()));

        void Refill() => Task.Run(BedsAsync).GetAwaiter().GetResult();
    }

    [Fact]
    public async Task A_failed_statement_keeps_its_exception_and_leaves_no_transaction_open()
    {
        await using ClinicContext context = App.Open();
        await context.Database.OpenConnectionAsync();
        context.Attach(Ward).Entity.Beds = -1;
        Assert.IsType<DbException>((await Assert.ThrowsAsync<DbUpdateException>(() => context.SaveChangesAsync())).InnerException, false);
        await Assert.ThrowsAnyAsync<DbException>(() => context.Wards.ExecuteUpdateAsync(set => set.SetProperty(row => row.Beds, -1)));

        Ward.Beds = 5;
        await context.SaveChangesAsync();

        Assert.Equal(5, await BedsAsync());
    }

    [Fact]
    public async Task No_tenant_gets_a_row_that_its_filter_hides_or_that_another_database_has()
    {
        Patient patient = new();
        await App.SaveAsync(context => context.Add(patient));
        await CacheAsync<Patient>(patient.Id);
        await using ClinicContext hidden = App.Open();
        hidden.Tenant = "other";

        // The names of both databases give the same tokens.
        await using ClinicContext other = Start(use: options => database.Use(options, "cli_nic")).Open();
        await other.Database.EnsureCreatedAsync();

        Assert.Null(await hidden.Patients.FindCachedAsync(patient.Id));
        Assert.Null(await other.Patients.FindCachedAsync(patient.Id));
    }

    [Fact]
    public async Task An_interceptor_that_can_select_a_tenant_needs_a_session_key()
    {
        ClinicApp unknown = Start(later: new SessionHook());
        ClinicApp declared = Start(static cache => cache.SessionKey = static _ => "acme", later: new SessionHook());
        foreach (ClinicApp app in (ClinicApp[])[unknown, unknown, declared, declared])
            await app.FindAsync<Ward>(Ward.Id);

        Assert.Equal((0, 1), (unknown.Hits, declared.Hits));
        Assert.Contains(nameof(SessionHook), Assert.Single(unknown.Log), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_result_that_depends_on_the_time_another_table_or_a_collation_is_not_cached()
    {
        ClinicApp app = Start();
        await app.SaveAsync(own => own.AddRange(new Pass(1, DateTime.UtcNow.AddDays(1)), new Shift(1, Ward.Id), new Drug("é", 1, 1)));
        for (int i = 0; i < 2; i++)
        {
            Assert.NotNull(await app.FindAsync<Pass>(1));
            Assert.NotNull(await app.FindAsync<Shift>(1));
            Assert.NotNull(await app.FindAsync<Drug>("é", 1));
        }

        Assert.Equal((0, 3), (app.Hits, app.Log.Count));
    }

    [Fact]
    public async Task The_change_of_a_writer_without_the_cache_shows_after_an_invalidation_a_conflict_or_the_expiry()
    {
        FakeTimeProvider time = new(DateTimeOffset.UtcNow);
        await using InProcessGrid grid = new(time, static options => options.ShardCount = 1);
        ClinicApp app = Start(grid: grid);
        await using ClinicContext context = app.Open();
        await using ClinicContext plain = ClinicApp.OpenPlain(Use);
        Func<Task>[] remedies =
        [
            context.Wards.InvalidateCacheAsync,
            () => Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => app.SaveAsync(own => own.Update(Ward))),
            () => Task.Run(() => time.Advance(TimeSpan.FromMinutes(6))),
        ];
        foreach (Func<Task> remedy in remedies)
        {
            int beds = await BedsAsync(app);
            AddBed(plain);
            await plain.SaveChangesAsync();
            Assert.Equal(beds, await BedsAsync(app));
            await remedy();
            Assert.Equal(beds + 1, await BedsAsync(app));
        }
    }

    [Fact]
    public async Task During_an_outage_reads_and_inserts_work_and_no_update_commits()
    {
        ClinicApp app = Start(static cache => cache.ExcludedTypes.Add(typeof(Drug)), new UnreachableGrid(Client));
        await app.SaveAsync(static own => own.AddRange(new Drug("free", 1, 1), new Patient { Address = new("A", "B"), Visits = [new()] }));
        await app.SaveAsync(static context => context.Update(new Drug("free", 1, 2)));
        await using ClinicContext context = app.Open();
        AddBed(context);

        await Assert.ThrowsAsync<DbUpdateException>(() => context.SaveChangesAsync());
        await Assert.ThrowsAsync<DbUpdateException>(() => context.Wards.ExecuteDeleteAsync());
        await using (IDbContextTransaction transaction = await context.Database.BeginTransactionAsync())
        {
            await Assert.ThrowsAsync<DbUpdateException>(() => context.SaveChangesAsync());
            await Assert.ThrowsAsync<DbUpdateException>(() => transaction.CommitAsync());
        }

        Assert.Equal(10, await BedsAsync(app));
    }

    [Fact]
    public async Task A_save_that_is_allowed_during_an_outage_is_invalidated_afterwards()
    {
        UnreachableGrid grid = new(Client);
        ClinicApp app = Start(static cache => cache.AllowSavesDuringOutage = true, grid);
        await app.SaveAsync(AddBed);
        Assert.Equal(10, await BedsAsync());

        grid.IsDown = false;

        Assert.Equal(11, await BedsAsync(app));
        await Until.AnswersAsync("the row is invalidated", async () => await BedsAsync() == 11);
    }

    private protected void Use(DbContextOptionsBuilder options) => database.Use(options, "clinic");

    private protected void AddBed(ClinicContext context) => context.Wards.Find(Ward.Id)!.Beds++;

    private protected Task<int> BedsAsync() => BedsAsync(App);

    private protected async Task<int> BedsAsync(ClinicApp app) => (await app.FindAsync<Ward>(Ward.Id))!.Beds;

    private protected ClinicApp Start(
        Action<EntityCacheOptions>? configure = null, IGrid? grid = null, Action<DbContextOptionsBuilder>? use = null,
        IInterceptor? later = null)
    {
        _apps.Add(new ClinicApp(grid ?? Client, use ?? Use, configure, later is null ? [] : [later]));
        return _apps[^1];
    }

    /// <summary>Reads a row twice, and requires a hit.</summary>
    private async Task<T> CacheAsync<T>(params object[] key)
        where T : class
    {
        await App.FindAsync<T>(key);
        int hits = App.Hits;
        T? row = await App.FindAsync<T>(key);
        Assert.True(App.Hits == hits + 1, $"{typeof(T).Name} is not cached. {string.Join(' ', App.Log)}");
        return row!;
    }

    private protected sealed class UnreachableGrid(IGrid grid) : IGrid
    {
        public bool IsDown { get; set; } = true;

        public IKeyspace GetKeyspace(string name, KeyspaceOptions? options = null) => throw new NotSupportedException();

        public IKeyspace<TKey, TValue> GetKeyspace<TKey, TValue>(string name, KeyspaceOptions? options = null)
            where TKey : notnull =>
                IsDown ? throw new GridUnavailableException("Grid is down.") : grid.GetKeyspace<TKey, TValue>(name, options);
    }

    private sealed class SessionHook : DbConnectionInterceptor
    {
        public override void ConnectionOpened(DbConnection connection, ConnectionEndEventData eventData)
        {
        }
    }

    private sealed class SaveHook(Action<ClinicContext> hook) : SaveChangesInterceptor
    {
        public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
        {
            hook((ClinicContext)eventData.Context!);
            return new(result);
        }
    }
}

public sealed class SqliteEntityCacheTests(SqliteDatabase database) : EntityCacheTests(database), IClassFixture<SqliteDatabase>;
