using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Reflection;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Services;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks when a silo contacts its peers. The fake clock does not advance, so no periodic heartbeat is due.</summary>
public sealed class PeerHeartbeatTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silo_regains_its_majority_and_wakes_its_copies_as_soon_as_a_second_silo_joins()
    {
        FakeSilo local = new();
        FakeMembership members = new();
        members.Set(local.SiloAddress, SiloStatus.Active);
        FakeTimeProvider time = new();
        GridSettings settings = new(Options.Create(new GridOptions()));
        SiloMembership membership = new(members, local);
        using CopyClock copies = new(time, NullLogger<CopyClock>.Instance);
        using PeerHeartbeat heartbeat = new(
            new AnsweringSilos(), membership, members, settings, copies, time, NullLogger<PeerHeartbeat>.Instance);
        TaskCompletionSource woken = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CopyWaker copy = copies.Wake(TaskScheduler.Default, woken.SetResult);
        SiloLifecycleSubject lifecycle = new(NullLogger<SiloLifecycleSubject>.Instance);
        heartbeat.Participate(lifecycle);

        members.Set(SiloAddress.New(new IPEndPoint(IPAddress.Loopback, 2), 1), SiloStatus.Active);
        Assert.True(heartbeat.MajorityAtMs(time.NowMs) < time.NowMs);
        await lifecycle.OnStart(Token);
        members.Publish();
        await woken.Task.WaitAsync(TimeSpan.FromMinutes(2), Token);
        Assert.Equal(time.NowMs, heartbeat.MajorityAtMs(time.NowMs));
        await lifecycle.OnStop(Token);
    }

    [Fact]
    public async Task A_silo_keeps_its_majority_when_a_silo_that_responded_while_it_was_joining_becomes_active()
    {
        FakeSilo local = new();
        SiloAddress second = SiloAddress.New(new IPEndPoint(IPAddress.Loopback, 2), 1);
        FakeMembership members = new();
        members.Set(local.SiloAddress, SiloStatus.Active);
        members.Set(second, SiloStatus.Joining);
        FakeTimeProvider time = new();
        AnsweringSilos silos = new();
        using CopyClock copies = new(time, NullLogger<CopyClock>.Instance);
        using PeerHeartbeat heartbeat = new(
            silos, new SiloMembership(members, local), members, new GridSettings(Options.Create(new GridOptions())), copies, time,
            NullLogger<PeerHeartbeat>.Instance);
        SiloLifecycleSubject lifecycle = new(NullLogger<SiloLifecycleSubject>.Instance);
        heartbeat.Participate(lifecycle);

        await lifecycle.OnStart(Token);
        members.Publish();
        await silos.Called.Task.WaitAsync(TimeSpan.FromMinutes(2), Token);
        await lifecycle.OnStop(Token);

        members.Set(second, SiloStatus.Active);
        Assert.Equal(time.NowMs, heartbeat.MajorityAtMs(time.NowMs));
    }

    private sealed class AnsweringSilos : IGridSiloServiceClient
    {
        public TaskCompletionSource Called { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public IGridSiloService At(SiloAddress silo)
        {
            Called.TrySetResult();
            return DispatchProxy.Create<IGridSiloService, AnsweringSilo>();
        }
    }

    [SuppressMessage("Performance", "CA1852", Justification = "A proxy is derived from it at run time.")]
    private class AnsweringSilo : DispatchProxy
    {
        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => new ValueTask<MembershipVersion>(default(MembershipVersion));
    }
}
