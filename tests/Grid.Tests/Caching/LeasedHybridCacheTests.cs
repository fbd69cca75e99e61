using Grid.Caching;
using Grid.Caching.Hybrid;
using Grid.Tests.Client.Near;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Caching;

/// <summary>Tests two nodes of a <c>HybridCache</c> whose keyspace has leases.</summary>
public sealed class LeasedHybridCacheTests : IAsyncDisposable
{
    private static readonly string[] Tags = ["tag"];

    private readonly LeasedRig _rig = new("hybrid-cache");
    private readonly ServiceProvider _services = new ServiceCollection().BuildServiceProvider();
    private readonly GridHybridCache _writer;
    private readonly GridHybridCache _reader;
    private string _row = "old";

    public LeasedHybridCacheTests()
    {
        _writer = Create();
        _reader = Create();
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _writer.DisposeAsync();
        await _reader.DisposeAsync();
        await _services.DisposeAsync();
    }

    [Fact]
    public void A_hit_sends_nothing_and_allocates_nothing()
    {
        Cache(options: null);
        bool areHits = true;
        Assert.Equal(0, Allocations.Least(() => areHits &= IsHit(Read(_reader))));
        Assert.True(areHits);

        static bool IsHit(ValueTask<string> read) => read.IsCompletedSuccessfully && read.Result == "old";
    }

    [Theory]
    [InlineData("set", false)]
    [InlineData("set", true)]
    [InlineData("key", false)]
    [InlineData("key", true)]
    [InlineData("tag", false)]
    [InlineData("tag", true)]
    [InlineData("*", false)]
    [InlineData("*", true)]
    public void A_read_after_a_change_on_another_node_sees_it(string change, bool isOnlyLocal)
    {
        HybridCacheEntryOptions? options = isOnlyLocal ? new() { Flags = HybridCacheEntryFlags.DisableDistributedCache } : null;
        Cache(options);
        _row = "new";
        _rig.Run(Change(change));
        Assert.Equal("new", _rig.Run(Read(_reader, options)));
    }

    [Fact]
    public void An_entry_that_is_only_in_memory_ends_with_a_removal_whose_tombstone_has_expired()
    {
        HybridCacheEntryOptions options = new() { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite };
        Cache(options);
        _row = "new";
        _rig.Run(Change("key"));
        _rig.Wait(70_000);
        Assert.Equal("new", _rig.Run(Read(_reader, options)));
    }

    [Theory]
    [InlineData("key")]
    [InlineData("tag")]
    [InlineData("none")]
    public void A_caller_shares_an_earlier_load_only_if_nothing_has_changed(string change)
    {
        TaskCompletionSource<string> query = new();
        Task<string> first =
            _reader.GetOrCreateAsync("k", _ => new ValueTask<string>(query.Task), tags: Tags, cancellationToken: Token).AsTask();
        _rig.Pump();
        _row = "new";
        _rig.Run(Change(change));
        Task<string> second = Read(_reader).AsTask();
        query.SetResult("old");
        Assert.Equal("old", _rig.Run(new ValueTask<string>(first)));
        Assert.Equal(change == "none" ? "old" : "new", _rig.Run(new ValueTask<string>(second)));
    }

    private GridHybridCache Create()
    {
        GridHybridCache cache = new(
            _rig.Connect(),
            Options.Create(new GridHybridCacheOptions()),
            _services,
            NullLogger<GridHybridCache>.Instance,
            _rig.Time,
            new PendingLoads(TaskCreationOptions.None));
        _rig.Pump();
        Assert.True(cache.IsLeased);
        return cache;
    }

    private ValueTask Change(string change) => change switch
    {
        "set" => _writer.SetAsync("k", _row, cancellationToken: Token),
        "key" => _writer.RemoveAsync("k", Token),
        "none" => default,
        _ => _writer.RemoveByTagAsync(change, Token),
    };

    private ValueTask<string> Read(HybridCache cache, HybridCacheEntryOptions? options = null) =>
        cache.GetOrCreateAsync("k", this, static (test, _) => new ValueTask<string>(test._row), options, Tags, Token);

    private void Cache(HybridCacheEntryOptions? options)
    {
        for (int attempt = 0; _rig.Count(() => Read(_reader, options)) > 0; attempt++)
        {
            Assert.InRange(attempt, 0, 5);
            _rig.Wait(500);
        }
    }
}
