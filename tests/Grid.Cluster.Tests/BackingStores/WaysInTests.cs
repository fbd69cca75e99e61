using Grid.Client;
using Grid.Silo;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.BackingStores;

/// <summary>Tests that each kind of operation sees the rows that are not in memory, or is refused.</summary>
public sealed class WaysInTests : BackingStoreTest
{
    [Theory]
    [InlineData(BackingStoreMode.WriteBehind)]
    [InlineData(BackingStoreMode.WriteThrough)]
    public async Task Conditions_counters_and_expiries_load_the_key_first(BackingStoreMode mode)
    {
        Attach(mode);
        foreach (string key in "absent present add delete version counter text max expire".Split(' '))
            Database.Rows[key] = "41";
        Database.Rows["text"] = "words";
        Database.Rows["max"] = $"{long.MaxValue}";
        Assert.False((await Rows.SetAsync("absent", "new", SetOptions.IfAbsent)).Applied);
        Assert.True((await Rows.SetAsync("present", "new", SetOptions.IfPresent)).Applied);
        Assert.Equal("41", (await Rows.GetOrAddAsync("add", "new")).Value);
        Assert.True(await Rows.DeleteAsync("delete"));
        Assert.False(await Rows.DeleteAsync("missing"));
        Assert.False(await Rows.DeleteIfVersionAsync("version", 1));
        Assert.True(await Rows.DeleteIfVersionAsync("version", (await Rows.GetEntryAsync("version")).Version));
        Assert.Equal(42, await Rows.IncrementAsync("counter"));
        Assert.Equal(-1, await Rows.IncrementAsync("new counter", -1, TimeSpan.FromMinutes(1)));
        await Assert.ThrowsAsync<GridCounterException>(() => Rows.IncrementAsync("text").AsTask());
        await Assert.ThrowsAsync<GridCounterException>(() => Rows.IncrementAsync("max").AsTask());
        Assert.True(await Rows.ExpireAsync("expire", TimeSpan.FromMinutes(1)));
        await FlushAsync();
        Time.Advance(TimeSpan.FromMinutes(2));
        await FlushAsync();
        Assert.Equal(
            $"absent=41 add=41 counter=42 expire=41 max={long.MaxValue} new counter=-1 present=new text=words",
            string.Join(' ', Database.Rows.Select(static row => $"{row.Key}={row.Value}").Order(StringComparer.Ordinal)));
    }

    [Fact]
    public async Task Transactions_across_shards_load_and_mark_their_keys()
    {
        Attach();
        string[] keys = [.. Enumerable.Range(0, 12).Select(static i => $"k{i}")];
        Array.ForEach(keys[..10], key => Database.Rows[key] = "100");
        await Task.WhenAll(Enumerable.Range(0, 24).Select(i => Grid.RunTransactionAsync(async transaction =>
        {
            string from = keys[i % 12], to = keys[(i + 5) % 12];
            transaction.Set(Rows, from, $"{long.Parse((await transaction.GetAsync(Rows, from)).OrElse("0"), null) - 1}");
            transaction.Increment(Rows, to);
        }).AsTask()));
        await FlushAsync();
        Assert.Equal([.. Enumerable.Repeat("100", 10), "0", "0"], keys.Select(key => Database.Rows[key]));

        await Rows.ClearAsync();
        Assert.Equal(keys.Select(key => Database.Rows[key]), (await Rows.GetManyAtomicAsync(keys)).Select(static value => value.Value));
    }

    [Theory]
    [InlineData(BackingStoreMode.WriteBehind)]
    [InlineData(BackingStoreMode.WriteThrough)]
    public async Task A_procedure_never_sees_a_guess(BackingStoreMode mode)
    {
        Attach(mode);
        Follow procedure = new();
        Grid.AddProcedure(procedure);
        Database.Rows["start"] = "second";
        Database.Rows["second"] = "third";
        Database.Rows["third"] = "end";
        Assert.Equal("end", await Rows.Bytes.CallAsync<int, string>("follow", "start", 3));
        Assert.False(procedure.HasSeenMissingKey);
        await FlushAsync();
        Assert.Equal("end", Database.Rows["start"]);
    }

    [Fact]
    public async Task Scans_and_queries_are_refused_unless_they_may_be_partial()
    {
        Attach();
        await Rows.SetAsync("k", "v");
        Assert.Matches("AllowPartialScans", await RefusedAsync("STOREUNSUPPORTED", () => Rows.ScanAsync().CountAsync().AsTask()));
        await RefusedAsync("STOREUNSUPPORTED", () => Grid.GetKeyspace<string, Row>(Name).Query().CountAsync().AsTask());

        Grid.AddBackingStore("partial", Database, static options => options.AllowPartialScans = true);
        Database.Rows["loaded"] = Database.Rows["unloaded"] = "v";
        IKeyspace<string, string> partial = Grid.GetKeyspace<string, string>("partial");
        await partial.GetAsync("loaded");
        Assert.Equal("loaded", Assert.Single(await partial.ScanAsync().ToListAsync()).Key);
    }

    [Fact]
    public async Task A_watch_reports_a_write_that_has_a_mark_like_any_other()
    {
        Attach();
        ChangePosition start = await Rows.GetPositionAsync();
        await Rows.SetAsync("k", "marked");
        await Rows.SetAsync("k", "coalesced");
        await FlushAsync();
        await Rows.DeleteAsync("k");
        using CancellationTokenSource limit = new(Until.Limit);
        WatchOptions options = new() { Position = start, WithValues = true };
        List<GridChange<string, string>> changes = await Rows.WatchAsync(options, limit.Token).Take(3).ToListAsync();
        Assert.Equal([GridChangeKind.Set, GridChangeKind.Set, GridChangeKind.Deleted], changes.Select(static change => change.Kind));
        Assert.Equal("marked", changes[0].Value);
    }

    [Fact]
    public async Task A_clear_needs_a_flush_and_deletes_no_row()
    {
        Attach();
        await Rows.SetAsync("k", "v");
        await Assert.ThrowsAnyAsync<GridException>(() => Rows.ClearAsync().AsTask());
        await FlushAsync();
        Assert.Equal(1, await Rows.ClearAsync());
        await FlushAsync();
        Assert.Equal("v", await GetAsync("k"));
    }

    [Fact]
    public async Task Collections_and_unique_indexes_are_refused()
    {
        Attach();
        await RefusedAsync("STOREUNSUPPORTED", () => Rows.Bytes.GetHash<string, string>("k").SetAsync("field", "v").AsTask());
        GridException error = await Assert.ThrowsAsync<GridException>(
            () => Grid.GetKeyspace<string, Row>(Name).CreateUniqueIndexAsync(row => row.Email).AsTask());
        Assert.Contains("backing store", error.Message, StringComparison.Ordinal);

        await Grid.GetKeyspace<string, Row>("indexed").CreateUniqueIndexAsync(row => row.Email);
        Assert.Throws<ArgumentException>(() => Grid.AddBackingStore("indexed", Database));
    }

    [Fact]
    public async Task Only_an_empty_keyspace_gets_or_loses_a_store_for_its_writes()
    {
        await Rows.SetAsync("k", "v");
        Assert.Contains("has 1 entries", Assert.Throws<ArgumentException>(() => Attach()).Message, StringComparison.Ordinal);
        Assert.Null(await Rows.GetBackingStoreStatusAsync());
        await RefusedAsync("NOSTORE", FlushAsync);
        await Rows.ClearAsync();
        Attach();
        Assert.True((await Grid.GetKeyspaceSettingsAsync(Name)).HasBackingStore);
        Assert.Throws<ArgumentException>(() => Attach());

        // An unsaved delete counts as an entry.
        Database.Rows["k"] = "stored";
        await Rows.DeleteAsync("k");
        await Assert.ThrowsAsync<GridException>(
            () => Grid.ConfigureKeyspaceAsync(Name, new KeyspaceSettings { HasBackingStore = false }).AsTask());
        await Assert.ThrowsAsync<GridException>(
            () => Grid.ConfigureKeyspaceAsync(Name, new KeyspaceSettings { SingleShard = true }).AsTask());
    }

    [Fact]
    public async Task A_store_comes_from_a_new_scope_of_the_services()
    {
        await using ServiceProvider services = new ServiceCollection()
            .AddSingleton<List<ScopedStore>>([])
            .AddGridBackingStore<int, long, ScopedStore>("squares", static options => options.Mode = BackingStoreMode.ReadOnly)
            .AddInProcessGrid()
            .BuildServiceProvider(validateScopes: true);
        IKeyspace<int, long> squares = services.GetRequiredService<IGrid>().GetKeyspace<int, long>("squares");
        CallOptions patient = new() { Timeout = Until.Limit };
        Assert.Equal((9, 16), ((await squares.GetAsync(3, patient)).Value, (await squares.GetAsync(4, patient)).Value));
        Assert.Equal(2, services.GetRequiredService<List<ScopedStore>>().Distinct().Count());
        Assert.Null(await squares.Bytes.GetAsync("03"u8, patient));
    }

    [Fact]
    public void An_invalid_registration_fails_at_once()
    {
        IServiceCollection services = new ServiceCollection().AddGridBackingStore<int, long, ScopedStore>("squares");
        Assert.Throws<ArgumentException>(() => services.AddGridBackingStore<int, long, ScopedStore>("squares"));
        Assert.Throws<ArgumentException>(() => services.AddGridBackingStore<int, long, ScopedStore>("grid-locks"));
        Assert.Throws<ArgumentException>(
            () => services.AddGridBackingStore<int, long, ScopedStore>("other", static options => options.MaxBatchSize = 0));
    }

    private sealed record Row(string Email);

    /// <summary>Follows a chain of keys, and stores its end under the first.</summary>
    private sealed class Follow() : GridProcedure<int, string>("follow")
    {
        public bool HasSeenMissingKey { get; private set; }

        protected override async ValueTask<string> RunAsync(ProcedureContext context, int argument)
        {
            string key = context.Key.ToString();
            for (int step = 0; step < argument; step++)
            {
                GridValue<string> next = await context.GetAsync<string>(key);
                HasSeenMissingKey |= !next.Found;
                key = next.OrElse("nowhere");
            }

            await context.SetAsync(context.Key, key);
            return key;
        }
    }

    private sealed class ScopedStore(List<ScopedStore> disposed) : IBackingStore<int, long>, IDisposable
    {
        public Task<IReadOnlyDictionary<int, long>> LoadAsync(IReadOnlyList<int> keys, CancellationToken cancellationToken) =>
            Task.FromResult<IReadOnlyDictionary<int, long>>(keys.ToDictionary(static key => key, static key => (long)key * key));

        public void Dispose() => disposed.Add(this);
    }
}
