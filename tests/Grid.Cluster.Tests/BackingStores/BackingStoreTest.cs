using Grid.Client;
using Grid.Testing;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Cluster.Tests.BackingStores;

/// <summary>
/// An in-process grid on a stopped clock, whose keyspace gets a store. Nothing is written behind until a flush or an advance.
/// </summary>
public abstract class BackingStoreTest : IAsyncLifetime
{
    private protected const string Name = "rows";

    private protected BackingStoreTest() =>
        Grid = new InProcessGrid(Time, static grid => grid.ShardCount = 4, static client => client.Timeout = Until.Limit);

    private protected FakeTimeProvider Time { get; } = new();

    private protected InProcessGrid Grid { get; }

    private protected TestDatabase Database { get; } = new();

    private protected IKeyspace<string, string> Rows => Grid.GetKeyspace<string, string>(Name);

    public ValueTask InitializeAsync() => default;

    public async ValueTask DisposeAsync()
    {
        await Grid.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    private protected static TaskCompletionSource Signal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private protected static async Task<string> RefusedAsync(string code, Func<Task> call)
    {
        GridCommandException refusal = await Assert.ThrowsAsync<GridCommandException>(call);
        Assert.Equal(code, refusal.Code);
        return refusal.Message;
    }

    private protected void Attach(BackingStoreMode mode = BackingStoreMode.WriteBehind, Action<BackingStoreOptions>? configure = null) =>
        Grid.AddBackingStore(Name, Database, options =>
        {
            options.Mode = mode;
            options.Timeout = Until.Limit;
            configure?.Invoke(options);
        });

    private protected async Task<string?> GetAsync(string key) => (await Rows.GetAsync(key)).Value;

    private protected async Task<BackingStoreStatus> StatusAsync() => (await Rows.GetBackingStoreStatusAsync())!;

    private protected Task FlushAsync() => Until.OverAsync("the flush", Rows.FlushAsync().AsTask());

    /// <summary>Makes the loads wait, after they have read their rows, until the result is completed.</summary>
    private protected TaskCompletionSource HoldLoads()
    {
        TaskCompletionSource release = Signal();
        Database.AfterRead = _ => release.Task;
        return release;
    }

    private protected Task LoadsAsync(int count) => Until.TrueAsync($"{count} loads have begun", () => Database.Loads.Count >= count);

    private protected Task BatchesAsync(int count) => Until.TrueAsync($"{count} batches have begun", () => Database.Batches.Count >= count);
}
