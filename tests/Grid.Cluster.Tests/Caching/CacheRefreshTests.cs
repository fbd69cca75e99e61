using System.Buffers;
using System.Text;
using Grid.Caching;
using Grid.Client;
using Grid.Testing;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Caching;

/// <summary>Tests <see cref="IDistributedCache.RefreshAsync"/> on the real command engine, with the application's clock.</summary>
public sealed class CacheRefreshTests : IDisposable
{
    private static readonly TimeSpan Window = TimeSpan.FromMinutes(8);

    private readonly FakeTimeProvider _time = new();
    private readonly ServiceProvider _services;

    public CacheRefreshTests() => _services = new ServiceCollection()
        .AddSingleton<TimeProvider>(_time)
        .Configure<GridClientOptions>(static client => client.Timeout = Until.Limit)
        .AddGridDistributedCache()
        .AddInProcessGrid()
        .BuildServiceProvider();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IDistributedCache Cache => _services.GetRequiredService<IDistributedCache>();

    private IKeyspace Entries => _services.GetRequiredService<IGrid>().GetKeyspace("distributed-cache");

    public void Dispose() => _services.Dispose();

    [Theory]
    [InlineData("abc")]
    [InlineData("Hello world, 12345678 more text")]
    [InlineData("""{"customer":"Ada","total":12.5}""")]
    public async Task An_entry_of_another_writer_is_refused_and_stays_unchanged(string text)
    {
        byte[] value = Encoding.UTF8.GetBytes(text);
        await Entries.SetAsync("other"u8, value, SetOptions.ExpireAfter(Window), cancellationToken: Token);
        GridEntry<byte[]> before = await Entries.GetEntryAsync("other"u8, cancellationToken: Token);

        await Assert.ThrowsAsync<GridSerializationException>(() => Cache.GetAsync("other", Token));
        await Assert.ThrowsAsync<GridSerializationException>(() => Cache.RefreshAsync("other", Token));
        await Assert.ThrowsAsync<GridSerializationException>(() =>
            ((IBufferDistributedCache)Cache).TryGetAsync("other", new ArrayBufferWriter<byte>(), Token).AsTask());

        Assert.Equal(before.Version, (await Entries.GetEntryAsync("other"u8, cancellationToken: Token)).Version);
    }

    [Theory]
    [InlineData(0, null, null)]
    [InlineData(0, 8, null)]
    [InlineData(10, null, 20)]
    [InlineData(10, 8, 20)]
    [InlineData(100_000, 8, 20)]
    public async Task A_refresh_leaves_the_same_entry_as_a_get(int size, int? slidingMinutes, int? absoluteMinutes)
    {
        byte[] value = [.. Enumerable.Range(0, size).Select(static i => (byte)i)];
        DistributedCacheEntryOptions options = new()
        {
            SlidingExpiration = slidingMinutes * TimeSpan.FromMinutes(1),
            AbsoluteExpirationRelativeToNow = absoluteMinutes * TimeSpan.FromMinutes(1),
        };
        await Cache.SetAsync("read", value, options, Token);
        await Cache.SetAsync("refreshed", value, options, Token);
        foreach (int seconds in (int[])[10, 30, 240, 10, 240, 240, 240, 180, 20, 600])
        {
            _time.Advance(TimeSpan.FromSeconds(seconds));
            await Cache.GetAsync("read", Token);
            await Cache.RefreshAsync("refreshed", Token);
            GridEntry<byte[]> read = await Entries.GetEntryAsync("read"u8, cancellationToken: Token);
            GridEntry<byte[]> refreshed = await Entries.GetEntryAsync("refreshed"u8, cancellationToken: Token);
            Assert.Equal(read.ExpiresAt, refreshed.ExpiresAt);
            Assert.Equal(read.Value, refreshed.Value);
        }
    }

    [Fact]
    public async Task A_refresh_logs_only_the_expiry()
    {
        await Cache.SetAsync("key", new byte[100_000], new DistributedCacheEntryOptions { SlidingExpiration = Window }, Token);
        WatchOptions fromNow = new() { Position = await Entries.GetPositionAsync(cancellationToken: Token) };
        _time.Advance(Window / 2);
        await Cache.RefreshAsync("key", Token);
        Assert.Equal(GridChangeKind.ExpiryChanged, (await Entries.WatchAsync(fromNow, Token).FirstAsync(Token)).Kind);
    }
}
