using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Consensus;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Tests cluster metadata calls between silos.</summary>
public sealed class VoterLinkTests : IDisposable
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(2);

    private readonly TcpListener _silo = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _timeout = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);

    public VoterLinkTests()
    {
        _silo.Start();
        _timeout.CancelAfter(WaitLimit);
    }

    public void Dispose()
    {
        _silo.Dispose();
        _timeout.Dispose();
    }

    /// <summary>After a partition or a machine failure, the old connection would otherwise be used for minutes.</summary>
    [Fact]
    public async Task A_silent_connection_is_replaced()
    {
        using VoterLink link = new(At(_silo)) { ConnectTime = WaitLimit, SilenceMax = TimeSpan.Zero };
        using CancellationTokenSource enough = new();
        Task<byte[]> lost = link.CallAsync(VoterFrameKind.Vote, static _ => { }, enough.Token);
        using TcpClient silent = await _silo.AcceptTcpClientAsync(_timeout.Token);
        await ReadAsync(silent);
        await enough.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => lost);

        Task<byte[]> asked = link.CallAsync(VoterFrameKind.Vote, static _ => { }, _timeout.Token);
        using TcpClient received = await _silo.AcceptTcpClientAsync(_timeout.Token);
        VoterFrame frame = await ReadAsync(received);
        PooledBuffer answer = VoterFrame.Begin(frame.Call, frame.Kind);
        answer.WriteByte(7);
        VoterFrame.End(answer);
        await received.GetStream().WriteAsync(answer.Memory, _timeout.Token);
        answer.Release();
        Assert.Equal([7], await asked);
    }

    /// <summary>While there is no quorum, all shards retry constantly.</summary>
    [Fact]
    public async Task A_silo_that_cannot_be_reached_is_not_tried_by_every_caller()
    {
        await using VoterHost voter = new(null, NullLogger<VoterHost>.Instance);
        VoterHandshake handshake = new() { ClusterId = "grid", ServiceId = "grid", Voter = new Voter(voter.Id, "127.0.0.1:1") };
        using VoterPeers peers = new(voter, () => handshake) { AnswerTime = WaitLimit, RestTime = TimeSpan.FromHours(1) };

        // Keep the port bound while not listening, so that no other process takes it.
        using Socket silo = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        silo.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        HostPort address = new("127.0.0.1", ((IPEndPoint)silo.LocalEndPoint!).Port);
        Assert.Null(await peers.HandshakeAsync(address, _timeout.Token));
        Assert.False(peers.IsOpen(address));
        silo.Listen();
        Assert.Null(await peers.HandshakeAsync(address, _timeout.Token));
        Assert.False(silo.Poll(0, SelectMode.SelectRead));
    }

    private static HostPort At(TcpListener silo) => new("127.0.0.1", ((IPEndPoint)silo.LocalEndpoint).Port);

    private async Task<VoterFrame> ReadAsync(TcpClient client)
    {
        await client.GetStream().ReadExactlyAsync(new byte[VoterFrame.Opening.Length], _timeout.Token);
        return (await VoterFrame.ReadAsync(client.GetStream(), _timeout.Token))!.Value;
    }
}
