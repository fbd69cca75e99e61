using System.Diagnostics.Metrics;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Grid.Caching;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Cluster.Tests.BackingStores;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Resp;
using Grid.Cluster.Tests.Security;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Chaos;
using Grid.OrleansProviders;
using Grid.Silo;
using Grid.Silo.Requests;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.ReplicaReads;

/// <summary>
/// Three applications with embedded silos, TLS and users, each in its own zone and with a copy of every shard. <see cref="Reader"/> has no
/// primary.
/// </summary>
public sealed class ZonedSilos : IAsyncLifetime
{
    internal const int Shards = 4;
    internal const string ReaderZone = "zone-1";

    internal const string Backed = "rows";
    internal const string Administrator = "admin";

    private const string Password = "secret";

    private readonly TemporaryDirectory _home = new();
    private readonly List<IHost> _hosts = [];
    private readonly List<IHost> _clients = [];
    private readonly int[] _respPorts = Ports.Free(3);
    private TestAuthority _authority = null!;

    internal IReadOnlyList<IHost> Hosts => _hosts;

    internal IHost Writer => _hosts[0];

    internal IHost Reader => _hosts[1];

    /// <summary>The store of the keyspace <see cref="Backed"/>.</summary>
    internal TestDatabase Database { get; } = new();

    internal IGridOperatorGrain Operator => Writer.Services.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);

    /// <summary>The number of reads that the replicas of <see cref="Reader"/> have answered.</summary>
    internal long Answered => CountReads("answered");

    /// <summary>The number of reads that they have declined.</summary>
    internal long Declined => CountReads("declined");

    public async ValueTask InitializeAsync()
    {
        _authority = new TestAuthority(_home.Sub("authority"));
        await StartSiloAsync();
        string join = $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(Writer).SiloPort}";
        await StartSiloAsync(join);
        await StartSiloAsync(join);
        await UntilHealthyAsync();
        await ResetPrimariesAsync();
        await SetUserAsync(Administrator, isNew: true, "*=all");
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_clients.Select(EmbeddedHost.StopAsync));
        await Task.WhenAll(_hosts.Select(EmbeddedHost.StopAsync));
        _home.Dispose();
    }

    internal static SiloAddress SiloOf(IHost host) => host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    /// <summary>Returns a keyspace through the clients of <see cref="Writer"/> and <see cref="Reader"/>.</summary>
    internal (IKeyspace<string, T> Writer, IKeyspace<string, T> Reader) Open<T>(string name) =>
        (EmbeddedHost.GridOf(Writer).GetKeyspace<string, T>(name), EmbeddedHost.GridOf(Reader).GetKeyspace<string, T>(name));

    /// <summary>Repeats a check until the replicas of <see cref="Reader"/> answer its reads. Every attempt must pass.</summary>
    internal Task UntilAnsweredAsync(Func<Task> check, int reads = 1)
    {
        long answered = 0;
        return Until.AnswersAsync($"replicas answer {reads} reads", IsAnsweredAsync, () => $"They answered {answered}.");

        async Task<bool> IsAnsweredAsync()
        {
            long before = Answered;
            await check();
            answered = Answered - before;
            return answered >= reads;
        }
    }

    /// <summary>Waits until <see cref="Reader"/> holds the read leases of all shards.</summary>
    internal Task UntilLeasedAsync()
    {
        string[] keys = [.. Enumerable.Range(0, 16 * Shards).Select(static key => $"{key}")];
        return UntilAnsweredAsync(async () => await Open<int>("empty").Reader.GetManyAsync(keys), keys.Length);
    }

    internal Task UntilHealthyAsync() => Until.AnswersAsync("each silo has a copy of each shard", async () =>
    {
        try
        {
            return ClusterObserver.FindMissing(await Operator.GetStatusAsync(), _hosts.Count, static _ => false) is null;
        }
        catch (Exception failure) when (failure is OrleansException or TimeoutException)
        {
            // Calls can be lost while a cluster forms.
            return false;
        }
    });

    internal async Task ResetPrimariesAsync()
    {
        for (int shard = 0; shard < Shards; shard++)
            await MoveAsync(shard, shard % 2 == 0 ? Writer : _hosts[2]);
    }

    /// <summary>Moves a primary, and waits until every silo knows.</summary>
    internal async Task MoveAsync(int shard, IHost target)
    {
        string silo = SiloOf(target).ToParsableString();
        await Until.AnswersAsync($"shard {shard} has moved", async () => (await Operator.MoveShardAsync(shard, silo)).Done);
        await Until.TrueAsync(
            "every silo knows the primary", () => _hosts.All(host => host.Services.GetRequiredService<PrimaryMap>().SiloOf(shard) == silo));
    }

    internal Task SetUserAsync(string name, bool isNew, params string[] grants)
    {
        IUserGrain users = Writer.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0);
        UserRecord user = new() { Name = name, Password = CheapHash.Of(Password), Grants = [.. grants] };
        return Until.AnswersAsync($"every silo knows the user {name}", async () =>
        {
            UserAnswer answer = await users.SetUserAsync(user, isNew);
            isNew &= answer.Problem is not null;
            return answer is { Problem: null, Silent.Length: 0 };
        });
    }

    /// <summary>Connects an external client, which lives as long as the cluster.</summary>
    internal async Task<IGrid> ConnectAsync(string? zone, string user = Administrator)
    {
        IHost client = EmbeddedHost.Build(
            builder => builder.AddGridClient(options => options.Zone = zone),
            $"ConnectionStrings:grid={string.Join(',', _hosts.Select(EmbeddedHost.GatewayOf))}",
            $"Security:Certificate={_authority.Issue("client", isSilo: false)}",
            $"Security:Authority={_authority.Root}",
            $"Security:User={user}",
            $"Security:UserPassword={Password}");
        _clients.Add(client);
        await client.StartAsync();
        return EmbeddedHost.GridOf(client);
    }

    /// <summary>Connects to a silo's Redis port, and logs in.</summary>
    internal async Task<RespClient> ConnectRespAsync(IHost host, string user = Administrator)
    {
        RespClient client = await RespClient.ConnectAsync(_respPorts[_hosts.IndexOf(host)], async open =>
        {
            TrustAnchors anchors = new([X509CertificateLoader.LoadCertificateFromFile(_authority.Root)]);
            SslStream encrypted = new(open, leaveInnerStreamOpen: false, (_, certificate, chain, _) =>
                anchors.Refusal((X509Certificate2?)certificate, chain!.ChainPolicy.ExtraStore, CertificateUse.Server, name: "") is null);
            await encrypted.AuthenticateAsClientAsync("localhost");
            return encrypted;
        });
        Assert.Equal("OK", await client.CallAsync($"AUTH {user} {Password}"));
        return client;
    }

    private long CountReads(string outcome)
    {
        long count = 0;
        IMeterFactory meters = Reader.Services.GetRequiredService<IMeterFactory>();
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, own) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name == "grid.replica.reads")
                own.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, value, tags, _) => count += outcome.Equals(tags[0].Value) ? value : 0);
        listener.Start();
        listener.RecordObservableInstruments();
        return count;
    }

    private Task StartSiloAsync(params string[] settings)
    {
        string[] own =
        [
            "Silo:SiloPort=0", "Silo:GatewayPort=0", $"Silo:Zone=zone-{_hosts.Count}", $"Grid:ShardCount={Shards}", "Grid:Replicas=2",
            "Grid:Rebalance=false", $"Grid:RespPort={_respPorts[_hosts.Count]}", "Grid:RespRequireClientCertificate=false",
            "Grid:RespDatabases=1=open,2=vault", $"Security:Certificate={_authority.Issue("silo")}",
            $"Security:Authority={_authority.Root}",
        ];
        _hosts.Add(EmbeddedHost.Build(Configure, [.. own, EmbeddedHost.LongTimeout, .. settings]));
        return _hosts[^1].StartAsync();
    }

    private void Configure(HostApplicationBuilder builder)
    {
        builder.AddGrid();
        builder.UseOrleans(static silo => silo.AddGridGrainStorageAsDefault());
        builder.Services.AddGridDistributedCache().AddGridHybridCache().AddGridBackingStore<string, string>(Backed, _ => Database);
    }
}

/// <summary>The tests that share the silos. They run sequentially, because they compare the metric before and after a read.</summary>
[CollectionDefinition(Name)]
public sealed class SharedZonedSilos : ICollectionFixture<ZonedSilos>
{
    /// <summary>The name of the collection.</summary>
    public const string Name = "Zoned silos";
}
