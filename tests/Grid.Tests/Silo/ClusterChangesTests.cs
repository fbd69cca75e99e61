using System.Net;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Primaries;
using Grid.Replication.Primary;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Disks;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Shards;
using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that a primary is notified of each cluster change once, and of the time on every tick.</summary>
public sealed class ClusterChangesTests : IDisposable
{
    private static readonly SiloAddress Local = new FakeSilo().SiloAddress;
    private static readonly SiloAddress Other = SiloAddress.New(new IPEndPoint(IPAddress.Loopback, 2), 1);

    private readonly FakeMembership _members = new();
    private readonly CopyHost _host = new(new FakeSilo().Address, new PagePool());
    private readonly SiloRole _role = new();
    private readonly NotedTurns _turns = new();
    private readonly SiloFactsCache _siloFacts;
    private readonly PeerHeartbeat _heartbeat;
    private readonly ClusterChanges _changes;
    private readonly ShardPrimary _primary;

    public ClusterChangesTests()
    {
        _members.Set(Local, SiloStatus.Active);
        _members.Set(Other, SiloStatus.Active);
        SiloMembership membership = new(_members, new FakeSilo());
        GridSettings settings = new(Options.Create(new GridOptions { Replicas = 1, NodeLeftDelayMs = 60_000 }));
        AwaitedSilos awaited = new(membership, settings, NullLogger<AwaitedSilos>.Instance);
        CopyDisk disk = SiloDisk.Create(new FakeSilo(), settings, new FailureReporter(new EventRing(_host.Silo, new FakeTimeProvider()), new FakeTimeProvider()), TimeProvider.System);
        SiloStalls stalls = new(TimeProvider.System, NullLogger<SiloStalls>.Instance);
        _heartbeat = new PeerHeartbeat(null!, membership, _members, settings, null!, TimeProvider.System, NullLogger<PeerHeartbeat>.Instance);
        _siloFacts = new SiloFactsCache(
            null!, membership, _host, new LocalShards(), _heartbeat, _role, settings, stalls, awaited, outdated: null!, disk,
            traffic: null!, Options.Create(new GridZoneOptions()), NullLogger<SiloFactsCache>.Instance, TimeProvider.System);
        _changes = new ClusterChanges(membership, _heartbeat, _siloFacts, awaited, new JoiningSilos(), _role, settings, TimeProvider.System);
        _primary = new PrimaryRig(copy: PrimaryRig.NewCopy(_host.Silo)).Core;
    }

    public void Dispose()
    {
        _host.Dispose();
        _role.Dispose();
    }

    [Fact]
    public void Live_and_awaited_silos_are_reported_once()
    {
        string other = Other.ToParsableString();
        _changes.Start(_primary, _turns);
        Assert.Equal([_host.Silo, other], Assert.IsType<SiloMembership.View>(Assert.Single(_turns.Reported)).Active);
        Assert.Equal([_changes], DeliveredByTick());

        _siloFacts.Note(Facts() with { Draining = true, Returns = true });
        Assert.Equal([_changes], DeliveredByTick());
        Assert.True(_siloFacts.Standings[other].IsVacating);

        _members.Set(Other, SiloStatus.Dead);
        Assert.Equal([true, new[] { _host.Silo }, _changes], DeliveredByTick());
        Assert.Equal([_changes], DeliveredByTick());
    }

    [Fact]
    public void A_shard_is_about_to_be_lost_when_all_its_copies_are_on_silos_that_leave_and_others_stay()
    {
        Assert.False(_changes.WouldBeLost(_primary));
        _role.Leave();
        Assert.True(_changes.WouldBeLost(_primary));
        _siloFacts.Note(Facts() with { Draining = true, Leaving = true });
        Assert.False(_changes.WouldBeLost(_primary));
    }

    [Fact]
    public void A_silo_that_leaves_the_cluster_is_not_active()
    {
        Assert.Null(_changes.WhyInactive);
        _members.Set(Local, SiloStatus.ShuttingDown);
        Assert.NotNull(_changes.WhyInactive);
    }

    private List<object?> DeliveredByTick()
    {
        _turns.Reported.Clear();
        _changes.Tick(_primary, _turns);
        return [.. _turns.Reported.Select(static reported => reported is SiloMembership.View view ? view.Active : reported)];
    }

    private static SiloFacts Facts() => new(Other.ToParsableString(), "", 100, false, false, 0) { Protocol = SiloProtocol.Current };
}
