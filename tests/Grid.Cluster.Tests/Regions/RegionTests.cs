using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Queries;
using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Regions;

/// <summary>Tests the links between two clusters of one silo each, through load balancers.</summary>
public sealed class RegionTests
{
    private const int Shards = 4;
    private const int Accounts = 50;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_follower_takes_over_by_plan_and_by_force()
    {
        IHost[] hosts = await Task.WhenAll(StartAsync("east"), StartAsync("west"));
        using Region east = new(hosts[0], "east"), west = new(hosts[1], "west");
        await east.Jobs.PushManyAsync([.. Enumerable.Range(0, 5000)], cancellationToken: Token);
        await west.Bank.SetAsync("stale", 1, cancellationToken: Token);
        await west.Grid.GetKeyspace<string, string>("local").SetAsync("home", "west", cancellationToken: Token);
        Task<long> transfers = TransferUntilReadOnlyAsync(east);

        await east.Members.CreateUniqueIndexAsync(m => m.Email, cancellationToken: Token);
        await east.Members.SetAsync(1, new Member("ada"), cancellationToken: Token);

        // Each follows the other for different keyspaces.
        await west.FollowAsync(east, "dr", "bank", "jobs", "members");
        await east.FollowAsync(west, "back", "local");
        Assert.True(Assert.Single(await west.Members.GetIndexesAsync(Token)) is { IsUnique: true, IsReady: false });
        int popped = (await east.Jobs.PopAsync(cancellationToken: Token)).Value;
        await AssertBalancedAsync(west);
        Assert.Equal("west", (await east.Grid.GetKeyspace<string, string>("local").GetAsync("home", cancellationToken: Token)).Value);
        Assert.Equal(0, (await west.Links.VerifyLinkAsync("dr")).Different);

        GridException early = await Assert.ThrowsAsync<GridException>(
            async () => await west.Members.CreateUniqueIndexAsync(m => m.Email, cancellationToken: Token));
        Assert.Contains("cannot be verified while link 'dr'", early.Message, StringComparison.Ordinal);

        // A wrong reverse address is no reason to accept a loss, and leaves the source writable.
        PromoteRequest wrong = new() { Reverse = east.Url, Timeout = Until.Limit };
        GridException refusal = await Assert.ThrowsAsync<GridException>(() => west.Links.PromoteLinkAsync("dr", wrong));
        Assert.EndsWith("Correct --reverse. Only if the source is lost, add --force.", refusal.Message, StringComparison.Ordinal);

        await west.Links.PromoteLinkAsync("dr", new PromoteRequest { Reverse = west.Url, Timeout = Until.Limit });
        Assert.Equal(await transfers, (await west.Bank.GetAsync("count", cancellationToken: Token)).Value);
        Assert.Equal(Enumerable.Range(0, 5000).Except([popped]), await west.Jobs.RangeAsync(cancellationToken: Token));
        Assert.False(await west.Bank.ExistsAsync("stale", cancellationToken: Token));
        ulong eastVersion = (await east.Bank.GetEntryAsync("count", cancellationToken: Token)).Version;
        ulong westVersion = (await west.Bank.SetAsync("count", 0, cancellationToken: Token)).Version;
        Assert.True(EntryVersion.Epoch(westVersion) > EntryVersion.Epoch(eastVersion));

        await Assert.ThrowsAsync<GridDuplicateException>(
            async () => await west.Members.SetAsync(2, new Member("ada"), cancellationToken: Token));
        Assert.True((await west.Members.CreateUniqueIndexAsync(m => m.Email, cancellationToken: Token)).IsReady);
        Assert.False(Assert.Single(await east.Members.GetIndexesAsync(Token)).IsReady);

        // The former source follows without a sync, during which these reads would fail.
        await west.Grid.GetKeyspace("jobs").ClearAsync(cancellationToken: Token);
        await Until.AnswersAsync("the clear arrives", async () => (await east.Jobs.RangeAsync(cancellationToken: Token)).Length == 0);
        transfers = TransferUntilReadOnlyAsync(west);
        await AssertBalancedAsync(east);
        east.Corrupt("bank", "ghost"u8.ToArray());
        Assert.Equal(["Key 'ghost' of keyspace 'bank' exists only here."], (await east.Links.VerifyLinkAsync("dr")).Details);

        FollowOutcome forced = await east.Links.PromoteLinkAsync("dr", new PromoteRequest { Force = true });
        Assert.Contains("may be lost", forced.Notes[0], StringComparison.Ordinal);
        await transfers;
        Assert.Equal(0, await SumAsync(east));
        westVersion = (await west.Bank.GetEntryAsync("count", cancellationToken: Token)).Version;
        Assert.True((await east.Bank.SetAsync("count", -1, cancellationToken: Token)).Version > westVersion);

        // The fenced cluster is repaired in place.
        await east.Bank.DeleteManyAsync(["ghost", "0", "1"], cancellationToken: Token);
        await west.FollowAsync(east, "dr", "bank", "jobs", "members");
        Assert.Equal(-1, (await west.Bank.GetAsync("count", cancellationToken: Token)).Value);
        Assert.Equal(0, (await west.Links.VerifyLinkAsync("dr")).Different);
        await Task.WhenAll(hosts.Select(EmbeddedHost.StopAsync));
    }

    private static Task<IHost> StartAsync(string cluster) => EmbeddedHost.StartSiloAsync($"Silo:ClusterId={cluster}", $"Grid:ShardCount={Shards}");

    private static async Task<long> SumAsync(Region region) =>
        (await region.Bank.GetManyAtomicAsync([.. Enumerable.Range(0, Accounts).Select(static account => $"{account}")], cancellationToken: Token))
            .Sum(static balance => balance.Value);

    /// <summary>Checks the sum until the follower has shown 10 different states.</summary>
    private static async Task AssertBalancedAsync(Region follower)
    {
        HashSet<long> counts = [];
        await Until.AnswersAsync("transfers arrive", async () =>
        {
            Assert.Equal(0, await SumAsync(follower));
            counts.Add((await follower.Bank.GetAsync("count", cancellationToken: Token)).Value);
            return counts.Count >= 10;
        });
    }

    /// <summary>Returns the number of acknowledged transfers.</summary>
    private static async Task<long> TransferUntilReadOnlyAsync(Region region)
    {
        for (long count = 0; ; count++)
        {
            GridBatch batch = new();
            batch.Increment(region.Bank, $"{Random.Shared.Next(Accounts)}", -1);
            batch.Increment(region.Bank, $"{Random.Shared.Next(Accounts)}", 1);
            batch.Increment(region.Bank, "count", 1);
            if (await Record.ExceptionAsync(async () => await batch.ExecuteAsync(cancellationToken: Token)) is { } rejection)
            {
                Assert.Equal("READONLY", Assert.IsType<GridCommandException>(rejection).Code);
                return count;
            }

            await Task.Delay(1, Token);
        }
    }

    private sealed class Region(IHost host, string cluster) : IDisposable
    {
        private readonly Balancer _balancer = new(EmbeddedHost.GatewayOf(host));

        public IGrid Grid => EmbeddedHost.GridOf(host);

        public IKeyspace<int, Member> Members => Grid.GetKeyspace<int, Member>("members");

        public IKeyspace<string, long> Bank => Grid.GetKeyspace<string, long>("bank");

        public GridList<int> Jobs => Grid.GetKeyspace("jobs").GetList<int>("queue");

        public IFollowGrain Links => host.Services.GetRequiredService<IGrainFactory>().GetGrain<IFollowGrain>(0);

        public string Url => $"grid://{_balancer.Address}/{cluster}";

        public async Task FollowAsync(Region source, string name, params string[] keyspaces)
        {
            FollowRequest request = new() { Name = name, Source = source.Url, Keyspaces = keyspaces, Replace = true };
            Assert.Empty((await Links.FollowAsync(request)).Problems);
            FollowStatus? status = null;
            await Until.AnswersAsync(
                "the link streams",
                async () => (status = Array.Find(await Links.GetLinksAsync(), link => link.Name == name))
                    is { State: FollowState.Streaming, IsReadable: true },
                () => $"{status}");
        }

        /// <summary>Adds an entry to the store, past the log.</summary>
        public void Corrupt(string keyspace, byte[] key) => PrimaryOf(key).Use(copy =>
        {
            copy.Store.Find(keyspace)!.Set(key, KeyHash.Compute(key), "1"u8, 0, copy.Store.LastVersion);
            return true;
        });

        public void Dispose() => _balancer.Dispose();

        private HostedCopy PrimaryOf(byte[] key) => host.Services.GetRequiredService<CopyHost>().Find(ShardHash.Shard(key, Shards))!;
    }
}
