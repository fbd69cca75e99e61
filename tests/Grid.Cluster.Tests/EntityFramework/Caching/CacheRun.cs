using System.Collections.Concurrent;
using System.Transactions;
using Grid.Client;
using Grid.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework.Caching;

/// <summary>
/// Runs readers and writers on several instances, and checks that each read has a state that its row had during the read.
/// </summary>
/// <remarks>
/// A commit increments a ward's beds, so queries before and after a read give its range. A change that is rolled back adds a million. The
/// seed selects each worker's calls, pauses and kills, but not the interleaving of the workers.
/// </remarks>
/// <param name="seed">The seed.</param>
/// <param name="use">Selects the database.</param>
/// <param name="grids">The client of each instance.</param>
internal sealed class CacheRun(int seed, Action<DbContextOptionsBuilder> use, params IGrid[] grids)
{
    private const int CallsPerWorker = 60;
    private const int Uncommitted = 1_000_000;

    private readonly ConcurrentDictionary<DbContext, Func<Task>> _steps = new(ReferenceEqualityComparer.Instance);
    private readonly Ward[] _wards = [new(), new(), new()];
    private int _kills;
    private int _calls;

    /// <summary>Whether to replace the entity cache with a cache that deletes a key after each save.</summary>
    public bool DeletesAfterSave { get; init; }

    /// <summary>A fault of the cluster. The workers run before, during and after it.</summary>
    public Func<Task> Fault { get; init; } = static () => Task.CompletedTask;

    public ConcurrentQueue<string> Violations { get; } = new();

    private IKeyspace<int, int> PlainCache => grids[0].GetKeyspace<int, int>("plain");

    public async Task RunAsync()
    {
        Steps steps = new(context => _steps.GetValueOrDefault(context)?.Invoke() ?? Task.CompletedTask);
        ClinicApp[] apps =
            Array.ConvertAll(grids, grid => new ClinicApp(grid, options => use(options.AddInterceptors(steps)), null, steps));
        await apps[0].SaveAsync(context => context.AddRange(_wards));
        Task fault = FailLaterAsync();
        await Task.WhenAll(
            apps.Concat(apps).Select((app, index) => Task.Run(() => WorkAsync(app, new Random((100 * seed) + index), fault))));
        await fault;
        int hits = apps.Sum(static app => app.Hits);
        Array.ForEach(apps, static app => app.Dispose());
        TestContext.Current.TestOutputHelper?.WriteLine(
            $"Seed {seed}: {_calls} calls, {hits} hits, {_kills} kills, {Violations.Count} wrong");
        Assert.True(_kills > 0 && (hits > 0 || DeletesAfterSave), $"Seed {seed} had {hits} hits and {_kills} kills.");
    }

    private static Task<int> AddAsync(ClinicContext context, int id, int beds) =>
        context.Wards.Where(ward => ward.Id == id).ExecuteUpdateAsync(set => set.SetProperty(ward => ward.Beds, ward => ward.Beds + beds));

    private static async Task SaveAsync(ClinicContext context, int id, int beds)
    {
        (await context.Wards.FindAsync(id))!.Beds += beds;
        await context.SaveChangesAsync();
    }

    private async Task FailLaterAsync()
    {
        await Until.TrueAsync("the workers have begun", () => _calls > CallsPerWorker);
        await Fault();
    }

    private async Task WorkAsync(ClinicApp app, Random random, Task fault)
    {
        for (int left = CallsPerWorker; left > 0; left -= fault.IsCompleted ? 1 : 0)
        {
            Interlocked.Increment(ref _calls);
            int id = _wards[random.Next(_wards.Length)].Id;
            int choice = random.Next(40);
            if (choice < 10)
                await WriteOrDieAsync(app, id, random);
            else if (choice == 10)
                await EvictAsync(new Random(random.Next()));
            await CheckAsync(app, id, pauseMs: random.Next(4) == 0 ? random.Next(20) : 0);
        }
    }

    private async Task EvictAsync(Random random)
    {
        IKeyspace entries = grids[0].GetKeyspace(new EntityCacheOptions().Keyspace);
        await foreach (var entry in entries.ScanAsync().Where(_ => random.Next(2) == 0))
            await entries.DeleteAsync(entry.Key.Span);
    }

    private async Task CheckAsync(ClinicApp app, int id, int pauseMs)
    {
        int before = await QueryAsync(id);
        await using ClinicContext context = app.Open();
        _steps[context] = () => Task.Delay(pauseMs);
        int read = DeletesAfterSave ? await ReadPlainAsync(context, id) : (await context.Wards.FindCachedAsync(id))!.Beds;
        _steps.TryRemove(context, out _);
        int after = await QueryAsync(id);
        if (read < before || read > after)
            Violations.Enqueue($"Seed {seed}: ward {id} had from {before} to {after} beds during a read of {read}.");
    }

    private async Task<int> ReadPlainAsync(ClinicContext context, int id) => (await PlainCache.GetAsync(id)).TryGet(out int beds)
        ? beds
        : (await PlainCache.GetOrAddAsync(id, (await context.Wards.FindAsync(id))!.Beds)).Value;

    private async Task<int> QueryAsync(int id)
    {
        await using ClinicContext context = ClinicApp.OpenPlain(use);
        return (await context.Wards.FindAsync(id))!.Beds;
    }

    /// <summary>
    /// Before each step, the writer's row is read. A killed writer loses its connection and never resumes, not even in a finally.
    /// </summary>
    private async Task WriteOrDieAsync(ClinicApp app, int id, Random random)
    {
        await using ClinicContext context = app.Open();
        int way = random.Next(context.Database.IsNpgsql() ? 7 : 6);
        bool commits = random.Next(4) > 0;
        int stepsLeft = random.Next(12);
        TaskCompletionSource killed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await context.Wards.FindAsync(id);
        _steps[context] = async () =>
        {
            using (TransactionScope _ = new(TransactionScopeOption.Suppress, TransactionScopeAsyncFlowOption.Enabled))
                await CheckAsync(app, id, pauseMs: 0);
            if (stepsLeft-- != 0 || Transaction.Current is not null)
                return;
            await context.Database.GetDbConnection().CloseAsync();
            Interlocked.Increment(ref _kills);
            killed.SetResult();
            await new TaskCompletionSource().Task;
        };
        try
        {
            await await Task.WhenAny(killed.Task, WriteAsync(context, id, way, commits));
        }
        catch (DbUpdateConcurrencyException)
        {
            // Another writer has changed the ward since it was loaded.
        }

        _steps.TryRemove(context, out _);
    }

    private async Task WriteAsync(ClinicContext context, int id, int way, bool commits)
    {
        int beds = commits ? 1 : Uncommitted;
        if (way < 3)
        {
            // With a second row, EF Core begins a transaction of its own.
            context.AddRange(way == 1 ? [new Ward()] : []);
            await (way == 2 ? AddAsync(context, id, 1) : SaveAsync(context, id, 1));
        }
        else if (way < 6)
        {
            await using IDbContextTransaction transaction = await context.Database.BeginTransactionAsync();
            await (way == 3 ? AddAsync(context, id, beds) : SaveAsync(context, id, beds));
            context.ChangeTracker.Clear();
            await context.Wards.FindCachedAsync(id);
            if (commits)
                await (way == 5 ? transaction.GetDbTransaction().CommitAsync() : transaction.CommitAsync());
        }
        else
        {
            TransactionOptions level = new() { IsolationLevel = IsolationLevel.ReadCommitted };
            using TransactionScope scope = new(TransactionScopeOption.Required, level, TransactionScopeAsyncFlowOption.Enabled);
            await SaveAsync(context, id, beds);
            await _steps[context]();
            if (commits)
                scope.Complete();
        }

        if (DeletesAfterSave)
            await PlainCache.DeleteAsync(id);
    }
}
