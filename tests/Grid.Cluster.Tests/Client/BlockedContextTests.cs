using Grid.Caching;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.WorkQueues;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests that a UI thread can block on each kind of call, because nothing is posted to its synchronization context.</summary>
public sealed class BlockedContextTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    [Fact]
    public async Task No_call_posts_to_the_context_of_a_thread_that_blocks_on_it()
    {
        using IHost host = EmbeddedHost.Build(
            static builder => builder.Services.AddGridDistributedCache().AddGridHybridCache(),
            [$"ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo.Host)};cluster=shop"]);
        await host.StartAsync(TestContext.Current.CancellationToken);
        BlockedContext context = new();

        await Task.Factory.StartNew(
            () =>
            {
                SynchronizationContext.SetSynchronizationContext(context);
                foreach ((string name, Func<Task> call) in CallsOf(EmbeddedHost.GridOf(host), host.Services))
                {
                    call().GetAwaiter().GetResult();
                    Assert.True(context.Posts == 0, $"{name} has posted to the context.");
                    Assert.Same(context, SynchronizationContext.Current);
                }
            },
            TestContext.Current.CancellationToken,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);
    }

    /// <summary>The delegates yield, as an application's do when they await I/O.</summary>
    private static Dictionary<string, Func<Task>> CallsOf(IGrid grid, IServiceProvider services)
    {
        IKeyspace<string, string> keys = grid.GetKeyspace<string, string>("keys");
        IKeyspace raw = grid.GetKeyspace("raw");
        HybridCache hybrid = services.GetRequiredService<HybridCache>();
        return new()
        {
            ["set"] = () => keys.SetAsync("a", "1").AsTask(),
            ["get"] = () => keys.GetAsync("a").AsTask(),
            ["scan"] = () => ScanAsync(keys),
            ["query"] = () => grid.GetKeyspace<string, Item>("items").Query().FirstOrDefaultAsync().AsTask(),
            ["update"] = () => keys.UpdateAsync("a", static _ => SynchronizationContext.Current is null ? "2" : null!).AsTask(),
            ["get or add"] = () => keys.GetOrAddAsync("b", "value", static (value, _) => YieldAsync(value)).AsTask(),
            ["raw get or add"] = () => raw.GetOrAddAsync("b"u8.ToArray(), new byte[1], static (value, _) => YieldAsync(value)).AsTask(),
            ["transaction"] = () => grid.RunTransactionAsync(async body => body.Set(keys, "c", await YieldAsync("3"))).AsTask(),
            ["collection"] = () => raw.GetList<string>("list").PushAsync("a").AsTask(),
            ["topic"] = () => grid.GetTopic<string>("topic").PublishAsync("a").AsTask(),
            ["lock"] = () => LockAsync(grid),
            ["work queue"] = () => grid.GetWorkQueue<string>("jobs").EnqueueAsync("a").AsTask(),
            ["job search"] = async () => await grid.GetWorkQueue("jobs").GetJobAsync(Guid.NewGuid()).ConfigureAwait(false),
            ["distributed cache"] = () => services.GetRequiredService<IDistributedCache>().SetStringAsync("a", "1"),
            ["hybrid cache"] = () => hybrid.GetOrCreateAsync("a", static _ => new ValueTask<int>(1)).AsTask(),
        };
    }

    private static async Task ScanAsync(IKeyspace<string, string> keys)
    {
        await foreach (ScanEntry<string, string> entry in keys.ScanAsync().ConfigureAwait(false))
            Assert.Equal("a", entry.Key);
    }

    private static async Task LockAsync(IGrid grid)
    {
        HeldLock held = await grid.GetLock("lock").AcquireAsync().ConfigureAwait(false);
        await held.DisposeAsync().ConfigureAwait(false);
    }

    private static async ValueTask<T> YieldAsync<T>(T value)
    {
        await Task.Yield();
        return value;
    }

    private sealed record Item(int Number);

    /// <summary>Counts the posts that would deadlock, and runs them elsewhere, so that the test fails instead of hanging.</summary>
    private sealed class BlockedContext : SynchronizationContext
    {
        private int _posts;

        public int Posts => Volatile.Read(ref _posts);

        public override void Post(SendOrPostCallback d, object? state)
        {
            Interlocked.Increment(ref _posts);
            base.Post(d, state);
        }
    }
}
