using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Silo.Contracts;
using Grid.Silo.Pairs;
using Grid.Transport;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests heartbeats and lease requests on the direct connection, with the real ends on both sides.</summary>
public sealed class ControlCallsTests : IDisposable
{
    private const int LeaseMs = 1000;
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly FakeMembership _members = new();
    private readonly PairEnd _caller;
    private readonly PairEnd _callee;

    public ControlCallsTests()
    {
        _members.Set(new FakeSilo(1).SiloAddress, SiloStatus.Active);
        _members.Set(new FakeSilo(2).SiloAddress, SiloStatus.Active);
        _caller = new PairEnd(new FakeSilo(1), _members);
        _callee = new PairEnd(new FakeSilo(2), _members);
        _caller.Network.Port = _callee.AcceptAsync;
    }

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _caller.Dispose();
        _callee.Dispose();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_heartbeat_returns_the_membership_version_from_the_reading_thread_or_the_pool(int pendingWork)
    {
        _callee.PendingWork = pendingWork;
        await ConnectAsync();
        Assert.Equal(_members.CurrentSnapshot.Version, await _caller.Control.SendHeartbeatAsync(_callee.Name).WaitAsync(Limit, Ending));
    }

    [Fact]
    public void The_reading_thread_leaves_a_heartbeat_to_a_pool_that_may_be_stalled()
    {
        PooledBuffer response = PooledBuffer.Rent(8);
        _callee.PendingWork = 1;
        Assert.False(_callee.Responder.TryRespond(FrameKind.Heartbeat, [], response, isOnPool: false));
        _callee.PendingWork = 0;
        Assert.True(_callee.Responder.TryRespond(FrameKind.Heartbeat, [], response, isOnPool: false));
        response.Release();
    }

    [Fact]
    public async Task Only_the_named_copy_grants_and_not_to_an_earlier_epoch()
    {
        HostedCopy current = Complete(shard: 1, epoch: 5);
        HostedCopy newer = Complete(shard: 2, epoch: 6);
        LeaseCall other = Request(current) with { CopyId = Guid.NewGuid() };
        LeaseCall absent = Request(current) with { Shard = 3 };
        await ConnectAsync();

        bool[] granted = await RequestAsync(Request(newer), other, Request(current), absent);
        Assert.Equal([false, false, true, false], granted);
        Assert.Equal(_callee.ControlTime.NowMs + LeaseMs, current.Copy.GrantedUntilMs);
    }

    [Fact]
    public async Task A_locked_copy_delays_neither_heartbeats_nor_the_switch_to_Orleans_calls()
    {
        HostedCopy hosted = Complete(shard: 1, epoch: 5);
        await ConnectAsync();
        using ManualResetEventSlim mayUnlock = new();
        TaskCompletionSource isLocked = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task holding = Task.Factory.StartNew(Hold, Ending, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        await isLocked.Task.WaitAsync(Limit, Ending);
        Task<bool[]> leases = RequestAsync(Request(hosted));
        try
        {
            await _caller.Control.SendHeartbeatAsync(_callee.Name).WaitAsync(Limit, Ending);
            Assert.True(_caller.Control.IsAvailable(_callee.Name, FrameKind.Leases));
            _caller.ControlTime.Advance(2 * ControlCalls.MaxDelay);
            Assert.False(_caller.Control.IsAvailable(_callee.Name, FrameKind.Leases));
            Assert.True(_caller.Control.IsAvailable(_callee.Name, FrameKind.Heartbeat));
        }
        finally
        {
            mayUnlock.Set();
        }

        await holding;
        Assert.True(Assert.Single(await leases));
        Assert.True(_caller.Control.IsAvailable(_callee.Name, FrameKind.Leases));

        void Hold()
        {
            lock (hosted.Copy.Gate)
            {
                isLocked.SetResult();
                mayUnlock.Wait(Ending);
            }
        }
    }

    [Fact]
    public async Task Without_a_duplex_connection_nothing_is_sent()
    {
        _caller.Network.Port = static _ => throw new IOException("refused");
        _callee.Network.Port = _caller.AcceptAsync;
        await _callee.Connections.Want(_caller.Name).WaitAsync(Limit, Ending);
        Assert.NotNull(_callee.Connections.Find(_caller.Name));
        Assert.False(_callee.Control.IsAvailable(_caller.Name, FrameKind.Heartbeat));
        await Assert.ThrowsAsync<RequestLostException>(() => _callee.Control.SendHeartbeatAsync(_caller.Name));
    }

    [Fact]
    public void A_lease_request_has_its_golden_bytes()
    {
        const string Golden = "AC02" + "33221100554477668899AABBCCDDEEFF" + "0500000000000000" + "E807" + "0900000000000000";
        LeaseCall call = new(300, new Guid("00112233-4455-6677-8899-aabbccddeeff"), Epoch: 5, LeaseMs, RecordVersion: 9);
        PooledBuffer written = PooledBuffer.Rent(ControlFrames.MaxLeaseBytes);
        ControlFrames.WriteLease(written, call);
        Assert.Equal(Golden, Convert.ToHexString(written.Span));
        written.Release();

        SpanReader reader = new(Convert.FromHexString(Golden));
        Assert.Equal(call, ControlFrames.ReadLease(ref reader));
        Assert.Equal((14, 15), ((int)FrameKind.Heartbeat, (int)FrameKind.Leases));
    }

    private static LeaseCall Request(HostedCopy hosted) => new(hosted.Shard, hosted.Copy.Name.CopyId, Epoch: 5, LeaseMs, RecordVersion: 1);

    private HostedCopy Complete(int shard, long epoch)
    {
        HostedCopy hosted = _callee.Copies.GetOrCreate(shard);
        hosted.Copy.State = CopyState.Complete;
        hosted.Copy.Observe(epoch, 0);
        return hosted;
    }

    private Task ConnectAsync() => _caller.Connections.Want(_callee.Name).WaitAsync(Limit, Ending);

    private Task<bool[]> RequestAsync(params LeaseCall[] calls) =>
        _caller.Control.RequestLeasesAsync(_callee.Name, calls).WaitAsync(Limit, Ending);
}
