using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Formats.Buffers;
using Grid.Silo;
using Grid.Silo.Metadata.Consensus;
using Grid.Tests.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Tests how a starting silo asks the running silos about earlier silos at its address.</summary>
public sealed class EarlierSilosTests
{
    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Any_responding_silo_reports_the_latest_silo_at_an_address()
    {
        await using VoterHost voter = new(null, NullLogger<VoterHost>.Instance);
        using VoterPeers peers = new(voter, static () => throw new InvalidOperationException("Unexpected handshake."));
        peers.Know(["10.0.0.1:11111@9"]);
        peers.Know(["10.0.0.1:11111@5", "10.0.0.1:11111@7", "10.0.0.1:11112@8", "10.0.0.2:11111@8"]);
        using TcpListener listener = new(IPAddress.Loopback, 0), silent = new(IPAddress.Loopback, 0);
        listener.Start();
        silent.Start();
        HostPort[] silos = [At(silent), At(listener)];
        VirtualTime time = new();
        Task<int> asked = EarlierSilos.LastGenerationAsync(voter, silos, IPEndPoint.Parse("10.0.0.1:11111"), time: time);
        await AnswerAsync(listener, peers);
        Assert.False(asked.IsCompleted);
        time.AdvanceTo(time.NowMs + 1000);
        Assert.Equal(7, await asked);
        Assert.Equal(0, await EarlierSilos.LastGenerationAsync(voter, [], IPEndPoint.Parse("10.0.0.1:11111")));
    }

    /// <summary>All silos lost power, and the machines' clocks restart in the past.</summary>
    [Fact]
    public async Task The_local_disk_is_used_when_no_silo_is_running()
    {
        IPEndPoint address = new(IPAddress.Loopback, 1);
        await using RegisterNode node = new(
            new RegisterSettings { ClusterId = $"test-{Guid.NewGuid():N}", ServiceId = "test", Address = address, Silos = [] },
            new VoterHost(null, NullLogger<VoterHost>.Instance),
            NullLogger<RegisterNode>.Instance)
        {
            AttemptTime = TimeSpan.FromMinutes(2),
        };
        RegisterMembershipTable table = new(node);
        await table.InitializeMembershipTableAsync(true, Ending);
        foreach (int generation in new[] { 9, 8 })
            await table.InsertRowAsync(new MembershipEntry { SiloAddress = SiloAddress.New(address, generation), Status = SiloStatus.Active }, (await table.ReadAllAsync(Ending)).Version.Next(), Ending);
        Assert.Equal(9, await EarlierSilos.LastGenerationAsync(node.Voter, [], address));
        Assert.Equal(0, await EarlierSilos.LastGenerationAsync(node.Voter, [], new IPEndPoint(IPAddress.Loopback, 2)));
    }

    /// <summary>Otherwise the silo would consider itself the older incarnation and exit.</summary>
    [Fact]
    public async Task A_silo_in_an_applications_host_starts_as_the_newest_at_its_address_after_the_clock_was_set_back()
    {
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?> { ["ConnectionStrings:grid"] = $"{At(listener)}", ["Silo:SiloPort"] = "0", ["Silo:GatewayPort"] = "0" });
        builder.AddGrid();

        // The query times out after one second. Virtual time keeps that timeout from expiring.
        builder.Services.AddSingleton<TimeProvider>(new VirtualTime());
        using IHost host = builder.Build();
        EndpointOptions endpoints = host.Services.GetRequiredService<IOptions<EndpointOptions>>().Value;
        SiloAddress earlier = SiloAddress.New(endpoints.AdvertisedIPAddress, endpoints.SiloPort, SiloAddress.AllocateNewGeneration() + 3600);

        await using VoterHost voter = new(null, NullLogger<VoterHost>.Instance);
        using VoterPeers peers = new(voter, static () => throw new InvalidOperationException("Unexpected handshake."));
        peers.Know([earlier.ToParsableString()]);
        Task<ILocalSiloDetails> made = Task.Run(() => host.Services.GetRequiredService<ILocalSiloDetails>(), Ending);
        Task answering = AnswerAsync(listener, peers);
        SiloAddress own = (await made).SiloAddress;
        Assert.Equal(earlier.Endpoint, own.Endpoint);
        Assert.True(own.Generation > earlier.Generation);
        await answering;
    }

    private static HostPort At(TcpListener listener) => new("127.0.0.1", ((IPEndPoint)listener.LocalEndpoint).Port);

    private static async Task AnswerAsync(TcpListener listener, VoterPeers peers)
    {
        using TcpClient client = await listener.AcceptTcpClientAsync(Ending);
        await using NetworkStream stream = client.GetStream();
        await stream.ReadExactlyAsync(new byte[VoterFrame.Opening.Length], Ending);
        VoterFrame frame = (await VoterFrame.ReadAsync(stream, Ending))!.Value;
        PooledBuffer answer = VoterFrame.Begin(frame.Call, frame.Kind);
        await peers.AnswerAsync(frame, answer);
        VoterFrame.End(answer);
        await stream.WriteAsync(answer.Memory, Ending);
        answer.Release();

        // The caller closes the connection.
        Assert.Equal(0, await stream.ReadAsync(new byte[1], Ending));
    }
}
