using System.Text.Json.Serialization;
using Grid.Client;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests the procedures, indexes and caches that two releases of an application share.</summary>
public sealed class CoexistingReleaseTests : IAsyncDisposable
{
    private readonly ObservedGrid _host = new(
        isStrict: true, new InlineProcedure<int>(Add(0), (_, n) => new(n + 1)), new InlineProcedure<int>(Add(2), (_, n) => new(n + 2)));

    [JsonConverter(typeof(JsonStringEnumConverter))]
    private enum Seat { Front }

    [JsonConverter(typeof(JsonStringEnumConverter))]
    private enum NextSeat { Front, Back }

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Fact]
    public async Task A_call_runs_only_its_own_version()
    {
        IKeyspace keys = _host.As<int>().Bytes;
        Assert.Equal((1, 2), (await keys.CallAsync(Add(0), 0), await keys.CallAsync(Add(2), 0)));
        Assert.Equal(2, await keys.CallAsync<int, int>("add@2", "a", 0));
        await Assert.ThrowsAsync<GridProcedureNotFoundException>(async () => await keys.CallAsync(Add(3), 0));
        await _host.Grid.WaitForProcedureAsync(Add(2), TimeSpan.Zero);
        await Assert.ThrowsAsync<GridTimeoutException>(() => _host.Grid.WaitForProcedureAsync(Add(3), TimeSpan.Zero));
    }

    [Fact]
    public async Task Both_releases_declare_the_unique_indexes_which_then_check_the_values_of_both()
    {
        IKeyspace<string, Guest> old = _host.As<Guest>();
        IKeyspace<string, NextGuest> next = _host.As<NextGuest>();
        await old.SetAsync("a", new Guest("ada", 1, Seat.Front));
        await DeclareOldAsync();
        await next.CreateUniqueIndexAsync(static guest => guest.Email.ToUpperInvariant());
        await next.CreateUniqueIndexAsync(static guest => guest.Number);
        await next.CreateUniqueIndexAsync(static guest => guest.Seat);
        await DeclareOldAsync();

        Assert.Equal([true, true, true], (await next.GetIndexesAsync()).Select(static index => index.IsUnique && index.IsReady));
        await next.SetAsync("b", new NextGuest(2, NextSeat.Back, "bob"));
        foreach (NextGuest duplicate in (NextGuest[])[new(3, null, "ADA"), new(1, null, "eve"), new(3, NextSeat.Back, "eve")])
            await Assert.ThrowsAsync<GridDuplicateException>(async () => await next.SetAsync("c", duplicate));

        async Task DeclareOldAsync()
        {
            await old.CreateUniqueIndexAsync(static guest => guest.Mail.ToUpperInvariant());
            await old.CreateUniqueIndexAsync(static guest => guest.Number);
            await old.CreateUniqueIndexAsync(static guest => guest.Seat);
        }
    }

    [Theory]
    [InlineData(HybridCacheEntryFlags.None)]
    [InlineData(HybridCacheEntryFlags.DisableLocalCache)]
    public async Task An_unreadable_cache_entry_is_a_miss_and_is_replaced(HybridCacheEntryFlags flags)
    {
        HybridCache cache = _host.Services.GetRequiredService<HybridCache>();
        await cache.SetAsync("a", new NextGuest(1, NextSeat.Back));
        int calls = 0;
        Assert.Null(await GetAsync(flags | HybridCacheEntryFlags.DisableUnderlyingData));
        Assert.Equal((1, 1), ((await GetAsync(flags)).Number, (await GetAsync(flags)).Number));

        ValueTask<Guest> GetAsync(HybridCacheEntryFlags own) =>
            cache.GetOrCreateAsync("a", _ => ValueTask.FromResult(new Guest("ada", ++calls, Seat.Front)), new() { Flags = own });
    }

    private static GridProcedureReference<int, int> Add(int version) => new("add", static _ => ["a"]) { Version = version };

    private sealed record Guest(string Mail, int Number, Seat Seat);

    private sealed record NextGuest(double? Number, NextSeat? Seat, [property: JsonPropertyName("mail")] string Email = "");
}
