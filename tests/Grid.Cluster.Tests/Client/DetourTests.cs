using System.Text;
using Grid.Client;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using Grid.Silo.Requests;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests the requests of a silo and its clients while it can reach their primary only through a third silo.</summary>
[Trait(Suite.Name, Suite.Extended)]
public sealed class DetourTests : IAsyncDisposable
{
    private const int Shards = 3;

    private readonly SiloNetwork _network = new();
    private readonly Stack<IHost> _hosts = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_kind_of_request_survives_a_partial_partition_on_both_carriers()
    {
        IHost relay = await StartSiloAsync();
        string cluster = $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(relay).SiloPort}";
        IHost near = await StartSiloAsync(cluster);
        IHost far = await StartSiloAsync(cluster);
        IHost[] callers = [near, await StartClientAsync(near, isDirect: true), await StartClientAsync(near, isDirect: false)];
        await EmbeddedHost.GridOf(near).WaitUntilReadyAsync(cancellationToken: Token);
        PrimaryMap map = near.Services.GetRequiredService<PrimaryMap>();
        string?[] silos = [];
        await Until.TrueAsync("each silo has one primary", () =>
        {
            silos = [.. Enumerable.Range(0, Shards).Select(map.SiloOf)];
            return silos.OfType<string>().Distinct().Count() == Shards;
        });
        int shard = Array.IndexOf(silos, NameOf(far));
        IKeyspace<string, Note>[] keyspaces = [.. callers.Select(static (caller, index) =>
            caller.Services.GetRequiredService<IClusterClient>().GetGrid().GetKeyspace<string, Note>($"notes{index}"))];
        ChangePosition[] positions =
            await Task.WhenAll(keyspaces.Select(static keyspace => keyspace.GetPositionAsync(cancellationToken: Token).AsTask()));
        Task[] watches = [.. keyspaces.Zip(positions, ExpectChangesAsync)];

        _network.Cut(near, far);

        await Task.WhenAll(keyspaces.Select(keyspace => WriteAndReadAsync(keyspace, KeyOf(shard))));
        await Until.OverAsync("the watches report both writes", Task.WhenAll(watches));
        await Until.TrueAsync("the primary is still behind the partition", () =>
            map.SiloOf(shard) == NameOf(far) && map.NextHopOf(shard) == NameOf(relay));
    }

    public async ValueTask DisposeAsync()
    {
        _network.Heal();
        foreach (IHost host in _hosts)
            await EmbeddedHost.StopAsync(host);
    }

    private static string NameOf(IHost silo) => silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString();

    private static string KeyOf(int shard) => Enumerable.Range(0, 1000).Select(static number => $"key{number}")
        .First(key => ShardHash.Shard(Encoding.UTF8.GetBytes(key), Shards) == shard);

    private static async Task WriteAndReadAsync(IKeyspace<string, Note> keyspace, string key)
    {
        foreach (Note note in new[] { Note.Small, Note.Large })
        {
            await keyspace.SetAsync(key, note, cancellationToken: Token);
            Assert.Equal(note, (await keyspace.GetAsync(key, cancellationToken: Token)).Value);
            Assert.Equal(1, await keyspace.Query().CountAsync(stored => stored.Revision == note.Revision, Token));
        }
    }

    private static async Task ExpectChangesAsync(IKeyspace<string, Note> keyspace, ChangePosition position)
    {
        WatchOptions options = new() { WithValues = true, Position = position };
        List<Note?> values = await keyspace.WatchAsync(options, Token).Select(static change => change.Value).Take(2).ToListAsync(Token);
        Assert.Equal([Note.Small, Note.Large], values);
    }

    /// <summary>Shards have no replicas, so that no failover can replace the detour.</summary>
    private Task<IHost> StartSiloAsync(params string[] settings) => StartAsync(EmbeddedHost.Build(
        builder =>
        {
            _network.AddTo(builder.Services);
            builder.AddGrid();
        },
        [
            "Silo:SiloPort=0", "Silo:GatewayPort=0", $"Grid:ShardCount={Shards}", "Grid:Replicas=0", "Grid:RebalanceDelayMs=500",
            EmbeddedHost.LongTimeout, .. settings,
        ]));

    private Task<IHost> StartClientAsync(IHost silo, bool isDirect) => StartAsync(EmbeddedHost.Build(builder =>
        builder.UseOrleansClient(orleans =>
        {
            orleans.UseStaticClustering(EmbeddedHost.GatewayOf(silo));
            orleans.Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "grid");
            if (isDirect)
                orleans.AddGridClient();
        })));

    private async Task<IHost> StartAsync(IHost host)
    {
        await host.StartAsync(Token);
        _hosts.Push(host);
        return host;
    }

    public sealed record Note(int Revision, string Text)
    {
        public static Note Small { get; } = new(1, "a");

        public static Note Large { get; } = new(2, new string('x', 2 * ShardRouter.LargeBatchBytes));
    }
}
