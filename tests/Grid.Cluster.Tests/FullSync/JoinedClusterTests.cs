using System.Net;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Links;
using Grid.Formats.Vcs;
using Grid.Server;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.FullSync;

/// <summary>Tests the default path of a full sync, and the grain client APIs, on a cluster with TLS and users.</summary>
[Collection(Processes.Name)]
public sealed class JoinedClusterTests(JoinedCluster joined) : IClassFixture<JoinedCluster>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void Replica_grains_receive_compressed_frames_on_the_snapshot_stream()
    {
        ILookup<LinkItemKind, ReplicaDeliveries.Delivery> items = joined.Deliveries.Items
            .Where(static item => item.Stream == GridConstants.SnapshotStreams)
            .ToLookup(static item => item.Header.Kind);
        long[] snapshots = [.. items[LinkItemKind.SnapshotEnd].Select(static end => end.Header.A).Distinct()];

        Assert.True(snapshots.Length >= joined.Status.Shards.Count(shard => shard.InSync.Contains(joined.NewSilo)));
        Assert.All(snapshots, snapshot =>
        {
            byte[] frame = [.. items[LinkItemKind.SnapshotChunk]
                .Where(chunk => chunk.Header.A == snapshot)
                .DistinctBy(static chunk => chunk.Header.Sequence)
                .SelectMany(static chunk => chunk.Body)];
            Assert.Equal("564353010100" + "01" + "04224D18", Convert.ToHexString(frame, 0, 11));
            Assert.InRange(frame.Length, 1, DecodedBytes(frame) * 0.55);
        });
    }

    [Fact]
    public void Replica_grains_receive_mutations_on_the_command_stream_and_then_hand_off()
    {
        IEnumerable<string> streams = joined.Deliveries.Items
            .Where(static item => item.Header.Kind is LinkItemKind.Mutations or LinkItemKind.PackedMutations)
            .Select(static item => item.Stream);
        IEnumerable<LinkStatus> links = joined.Status.Shards.SelectMany(static shard => shard.Links.Where(link => shard.InSync.Contains(link.Silo)));

        Assert.Equal([GridConstants.CommandStreams], streams.Distinct());
        Assert.Equal(["shared_link"], links.Select(static link => link.Channel).Distinct());
    }

    [Fact]
    public void The_digests_of_all_copies_are_equal() => joined.Digest.Expect(ExitCode.Done);

    [Fact]
    public async Task An_Orleans_client_and_a_grain_use_both_APIs_with_a_users_permissions_through_a_failover()
    {
        const int Rounds = 100;
        await joined.Cluster.AddUserAsync("shop", "a long password", $"{VisitsGrain.Keyspace}=data");
        using IHost host = await StartClientAsync("shop", "a long password");
        IClusterClient client = host.Services.GetRequiredService<IClusterClient>();
        IVisitsGrain grain = client.GetGrain<IVisitsGrain>(0);
        await Assert.ThrowsAsync<GridAccessDeniedException>(
            async () => await client.GetGrain<IKeyspaceGrain>("other").GetAsync(new GetRequest { Key = [1] }));

        for (int round = 0; round < 2 * Rounds; round++)
        {
            if (round == Rounds)
                await joined.Cluster.KillAsync(1);
            byte[] key = [(byte)(round % Rounds)];
            long before = round / Rounds * 4;
            Assert.Equal(before + 2, await VisitsGrain.CountTwiceAsync(client, key));
            Assert.Equal(before + 4, await grain.CountTwiceAsync(key));
        }

        await host.StopAsync(Token);
    }

    private static long DecodedBytes(ReadOnlySpan<byte> frame)
    {
        using VcsFrameReader reader = new(VcsStreamKind.Snapshot);
        VcsReadStatus status;
        do
            status = reader.Read(ref frame, out _);
        while (status == VcsReadStatus.Produced);
        Assert.Equal(VcsReadStatus.FrameEnd, status);
        return reader.BytesProduced;
    }

    /// <summary>Connects to the application's silo, because an Orleans gateway needs the interfaces of the grains that it is asked to call.</summary>
    private async Task<IHost> StartClientAsync(string user, string password)
    {
        IHost host = EmbeddedHost.Build(
            builder => builder.UseOrleansClient(orleans => orleans
                .UseStaticClustering(new IPEndPoint(IPAddress.Parse(JoinedCluster.NewHost), joined.Cluster.GatewayPort))
                .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "grid")
                .AddGridClient()),
            [.. joined.Cluster.ClientSettings(user, password).Select(static setting => $"{setting.Key}={setting.Value}")]);
        await host.StartAsync(Token);
        return host;
    }
}

public interface IVisitsGrain : IGrainWithIntegerKey
{
    Task<long> CountTwiceAsync(byte[] key);
}

/// <summary>An application's grain.</summary>
public sealed class VisitsGrain(IClusterClient cluster) : Grain, IVisitsGrain
{
    public const string Keyspace = "visits";

    /// <summary>Increments a counter through each of the two APIs.</summary>
    public static async Task<long> CountTwiceAsync(IClusterClient client, byte[] key)
    {
        await client.GetGrain<IKeyspaceGrain>(Keyspace).IncrementAsync(new IncrementRequest { Key = key, Timeout = Until.Limit });
        return await client.GetGrid().GetKeyspace(Keyspace).IncrementAsync(key);
    }

    public Task<long> CountTwiceAsync(byte[] key) => CountTwiceAsync(cluster, key);
}
