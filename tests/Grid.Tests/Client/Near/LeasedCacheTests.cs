using System.ComponentModel;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Near;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Client.Near;

/// <summary>Tests what a client's leased cache keeps, and what its hits cost.</summary>
public sealed class LeasedCacheTests
{
    private static readonly string[] Tenants = [.. Enumerable.Range(0, CacheLease.MaxKeyspaces).Select(static i => $"tenant-{i}")];

    private readonly LeasedRig _rig = new(["catalog", "flags", .. Tenants]);

    [Fact]
    public void Hits_share_immutable_values_and_allocate_nothing()
    {
        IGrid client = _rig.Connect();
        Assert.Equal(0, MeasureHit(client, "text", new string('x', 1000)));
        Assert.Equal(0, MeasureHit(client, "product", new Product(new string('x', 1000))));
        Assert.Equal(0, MeasureHit(client, "price", 4.5m));
        Assert.Equal(0, MeasureHit(client, new string('k', 500), "a value with a long key"));
    }

    [Fact]
    public void Hits_do_not_share_mutable_values()
    {
        IKeyspace<string, Basket> baskets = _rig.Connect().GetKeyspace<string, Basket>("catalog");
        _rig.Run(baskets.SetAsync("k", new Basket(1)));
        Cache(baskets, "k");
        Assert.NotSame(_rig.Run(baskets.GetAsync("k")).Value, _rig.Run(baskets.GetAsync("k")).Value);
    }

    [Fact]
    public void Every_kind_of_read_hits_and_follows_the_writes_of_its_client()
    {
        IKeyspace<string, string> catalog = _rig.Connect().GetKeyspace<string, string>("catalog");
        ulong version = _rig.Run(catalog.SetAsync("k", "old")).Version;
        Cache(catalog, "k", "missing");
        int operations = _rig.Operations;
        Assert.Equal(new GridEntry<string>(true, "old", version, null), _rig.Run(catalog.GetEntryAsync("k")));
        Assert.Equal([new(true, "old"), default], _rig.Run(catalog.GetManyAsync(["k", "missing"])));
        Assert.Equal("old"u8.ToArray(), _rig.Run(catalog.Bytes.GetAsync("k"u8)));
        Assert.True(_rig.Run(catalog.ExistsAsync("k")));
        Assert.Equal("old", _rig.Run(catalog.GetAsync("k", new CallOptions { ReadMode = ReadMode.Local })).Value);
        Assert.Equal(operations, _rig.Operations);

        _ = catalog.SetAsync("k", "new").AsTask();
        Task<GridValue<string>[]> many = catalog.GetManyAsync(["missing", "k"]).AsTask();
        Assert.Equal("new", _rig.Run(catalog.GetAsync("k")).Value);
        Assert.Equal([default, new(true, "new")], _rig.Run(new ValueTask<GridValue<string>[]>(many)));
    }

    [Fact]
    public void The_first_read_of_a_key_fills_the_cache()
    {
        string[] keys = [.. Enumerable.Range(0, 1000).Select(static key => $"{key}")];
        IGrid client = _rig.Connect();

        // The second keyspace joins a lease that exists, and then the lease ends for lack of reads.
        foreach ((string name, int idleMs) in ((string, int)[])[("catalog", 0), ("flags", 0), ("catalog", 2 * LeaseRenewal.UnusedMs)])
        {
            _rig.Wait(idleMs);
            IKeyspace<string, string> keyspace = client.GetKeyspace<string, string>(name);
            Assert.Equal(keys.Length, _rig.Count(() => keyspace.GetManyAsync(keys)));
            int operations = _rig.Operations;
            _rig.Wait(500);
            Assert.Equal(0, _rig.Count(() => keyspace.GetManyAsync(keys)));
            Assert.Equal(keys.Length, _rig.Operations - operations);
        }
    }

    [Fact]
    public void A_client_repeats_no_more_reads_than_half_of_its_cache_holds()
    {
        const int CacheBytes = 64 << 10;
        IKeyspace<string, string> catalog = _rig.Connect(CacheBytes).GetKeyspace<string, string>("catalog");
        _rig.Run(catalog.GetManyAsync([.. Enumerable.Range(0, 1000).Select(static key => $"{key}")]));
        _rig.Wait(2000);
        Assert.InRange(_rig.Operations - 1000, 100, CacheBytes / 2 / NearEntry.OverheadBytes);
    }

    [Fact]
    public void A_tool_that_reads_one_key_and_ends_takes_no_lease()
    {
        IGrid client = _rig.Connect();
        _rig.Run(client.GetKeyspace<string, string>("catalog").GetAsync("k"));
        int operations = _rig.Operations;
        Assert.True(((GridClient)client).LeasedCache!.CloseAsync().IsCompleted);
        _rig.Wait(500);
        Assert.Equal(operations, _rig.Operations);
        Assert.Empty(_rig.Primary.Core.Caches.Holders);
    }

    [Fact]
    public void A_clear_leaves_the_entries_of_other_keyspaces()
    {
        IGrid writer = _rig.Connect(), reader = _rig.Connect();
        IKeyspace<string, string> catalog = reader.GetKeyspace<string, string>("catalog");
        IKeyspace<string, string> flags = reader.GetKeyspace<string, string>("flags");
        _rig.Run(flags.SetAsync("k", "on"));
        Cache(flags, "k");
        Cache(catalog, "k");
        _rig.Run(writer.GetKeyspace("flags").ClearAsync());
        Assert.False(_rig.Run(flags.GetAsync("k")).Found);
        Assert.Equal(0, _rig.Count(() => catalog.GetAsync("k")));
    }

    [Fact]
    public void At_the_limit_a_new_keyspace_replaces_only_an_unused_one()
    {
        IGrid client = _rig.Connect();
        IKeyspace<string, string>[] tenants = Array.ConvertAll(Tenants, name => client.GetKeyspace<string, string>(name));
        IKeyspace<string, string> catalog = client.GetKeyspace<string, string>("catalog");
        foreach (IKeyspace<string, string> keyspace in tenants.Append(catalog))
        {
            _rig.Run(keyspace.SetAsync("k", keyspace.Name));
            _rig.Run(keyspace.GetAsync("k"));
        }

        _rig.Wait(1000);
        Assert.Equal(1, _rig.Count(() => catalog.GetAsync("k")));
        _rig.Wait(LeasedKeyspaces.UnusedMs);
        Assert.All(tenants[1..], tenant => Assert.Equal(0, _rig.Count(() => tenant.GetAsync("k"))));

        // The current lease still has the entries of the replaced keyspace.
        Assert.All([catalog, catalog, tenants[0]], keyspace => Assert.Equal(keyspace.Name, _rig.Run(keyspace.GetAsync("k")).Value));
        Cache(catalog, "k");
        Assert.All(tenants[1..], tenant => Assert.Equal(0, _rig.Count(() => tenant.GetAsync("k"))));
        _rig.Wait(2 * LeasedKeyspaces.UnusedMs);
        Cache(tenants[0], "k");
    }

    private long MeasureHit<T>(IGrid client, string key, T value)
    {
        IKeyspace<string, T> catalog = client.GetKeyspace<string, T>("catalog");
        _rig.Run(catalog.SetAsync(key, value));
        Cache(catalog, key);
        Assert.Equal(value, _rig.Run(catalog.GetAsync(key)).Value);
        bool areHits = true;
        long allocated = Allocations.Least(() => areHits &= IsFound(catalog.GetAsync(key)));
        Assert.True(areHits);
        return allocated;

        static bool IsFound(ValueTask<GridValue<T>> read) => read.IsCompletedSuccessfully && read.Result.Found;
    }

    private void Cache<T>(IKeyspace<string, T> keyspace, params string[] keys)
    {
        for (int attempt = 0; _rig.Count(() => keyspace.GetManyAsync(keys)) > 0; attempt++)
        {
            Assert.InRange(attempt, 0, 5);
            _rig.Wait(500);
        }
    }

    [ImmutableObject(true)]
    public sealed record Product(string Name);

    public sealed record Basket(int Items);
}
