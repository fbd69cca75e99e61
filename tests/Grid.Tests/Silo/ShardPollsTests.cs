using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Silo.Services;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>
/// Checks that a silo that joins while others restore lost metadata does not report a shard as lost, or accept its loss, prematurely.
/// </summary>
public sealed class ShardPollsTests : IDisposable
{
    private const int Shard = 3;
    private const string Gone = "127.0.0.1:2@1";
    private static readonly ShardRecord Elsewhere =
        ShardRecord.Fresh(Shard, Guid.NewGuid(), Guid.NewGuid()).WithPrimary(new CopyName(Gone, Guid.NewGuid()), 4, [], Guid.NewGuid());

    private readonly Store _store = new();
    private readonly FakeMembership _seen = new();
    private readonly CopyHost _host = new(new FakeSilo().Address, new PagePool());
    private readonly EventRing _events;
    private readonly ClusterBootstrap _bootstrap;
    private readonly ShardPolls _polls;

    public ShardPollsTests()
    {
        IOptions<GridOptions> options = Options.Create(new GridOptions());
        _events = new EventRing(_host.Silo, new FakeTimeProvider());
        ServiceProvider services = new ServiceCollection().AddOptions().AddKeyedSingleton<IGrainStorage>(options.Value.RecordStorage, _store).BuildServiceProvider();
        ShardRecordStore records = new(services, options, new FailureReporter(_events, new FakeTimeProvider()), NullLogger<ShardRecordStore>.Instance, TimeProvider.System);
        SiloMembership membership = new(_seen, new FakeSilo());
        _bootstrap = new ClusterBootstrap(services, records, membership, _host, new GridSettings(options), _events, NullLogger<ClusterBootstrap>.Instance, TimeProvider.System) { WriteBackTime = TimeSpan.FromHours(1) };

        // Only this silo is alive, and it polls itself without a call.
        _polls = new ShardPolls(records, _bootstrap, null!, membership, _host, options, NullLogger<ShardPolls>.Instance);
        _seen.Set(new FakeSilo().SiloAddress, SiloStatus.Active);
    }

    public void Dispose() => _host.Dispose();

    [Fact]
    public async Task A_missing_record_is_expected_to_return_until_the_silo_has_known_the_cluster_for_a_while()
    {
        Assert.Contains("new cluster", (await _polls.DecideLossAsync(Shard)).Plan.Obstacle);

        _bootstrap.Known = _store.Cluster = new ClusterState { ShardCount = 4, Bootstrapped = true };
        TakeoverPlan young = (await _polls.DecideAsync(Shard)).Plan;
        Assert.Equal(TakeoverVerdict.Unavailable, young.Verdict);
        Assert.Contains("are restoring their records", young.Reason);
        Assert.DoesNotContain("accept-loss", young.Reason);
        Assert.Equal(young.Reason, (await _polls.DecideLossAsync(Shard)).Plan.Obstacle);

        _bootstrap.WriteBackTime = TimeSpan.Zero;
        Assert.Contains("accept-loss", (await Assert.ThrowsAsync<GridRecordMissingException>(() => _polls.DecideAsync(Shard))).Message);
        Assert.Null((await _polls.DecideLossAsync(Shard)).Plan.Obstacle);
    }

    [Fact]
    public async Task Silos_missing_from_the_membership_may_return_and_dead_ones_may_not()
    {
        _bootstrap.Known = _store.Cluster = new ClusterState { ShardCount = 4, Bootstrapped = true };
        _store.Record = ShardRecordState.From(Elsewhere);
        TakeoverPlan young = (await _polls.DecideAsync(Shard)).Plan;
        Assert.Equal((TakeoverVerdict.Unavailable, false), (young.Verdict, young.IsLost));
        Assert.Contains($"names {Gone}, missing from the membership table", young.Reason);
        Assert.DoesNotContain("accept-loss", young.Reason);
        Assert.Equal(young.Reason, (await _polls.DecideLossAsync(Shard)).Plan.Obstacle);

        _seen.Set(SiloAddress.FromParsableString(Gone), SiloStatus.Dead);
        Assert.True((await _polls.DecideAsync(Shard)).Plan.IsLost);
        Assert.Null((await _polls.DecideLossAsync(Shard)).Plan.Obstacle);
    }

    [Fact]
    public async Task Copies_on_disk_without_metadata_prevent_a_bootstrap_and_an_operator_can_continue_with_them()
    {
        HostedCopy hosted = _host.GetOrCreate(Shard);
        hosted.Use(copy =>
        {
            copy.State = CopyState.Complete;
            copy.Append(new LogSlice { Epoch = 3, FirstOffset = 1, Count = 1, Bytes = Barrier() });
            copy.NoteRestored(new DiskOrigin(copy.Name.CopyId), leaseMs: 1000, nowMs: 0);
            return true;
        });
        await _bootstrap.RunAsync(TestContext.Current.CancellationToken);
        Assert.Equal((new GridOptions().ShardCount, true), (_store.Cluster!.ShardCount, _store.Cluster.Bootstrapped));
        Assert.NotEqual((0, ""), (_store.Cluster.LostUnixMs, _store.Cluster.Founding));
        Assert.Contains("copies of 1 shards on disk", Assert.Single(_events.Get(new Grid.Client.Contracts.Operator.EventQuery())).Text);

        _bootstrap.WriteBackTime = TimeSpan.Zero;
        Assert.Contains("accept-loss", (await Assert.ThrowsAsync<GridRecordMissingException>(() => _polls.DecideAsync(Shard))).Message);
        LossPlan plan = (await _polls.DecideLossAsync(Shard)).Plan;
        Assert.Equal((null, hosted.Copy.Name), (plan.Obstacle, plan.Best!.Value.Name));
    }

    [Fact]
    public async Task A_former_primary_here_is_not_reported_as_serving_during_a_takeover()
    {
        _bootstrap.Known = _store.Cluster = new ClusterState { ShardCount = 4, Bootstrapped = true };
        HostedCopy hosted = _host.GetOrCreate(Shard);
        ShardRecord record = ShardRecord.Fresh(Shard, Guid.NewGuid(), Guid.NewGuid()).WithPrimary(hosted.Copy.Name, 4, [], Guid.NewGuid()) with { OnDisk = [hosted.Copy.Name] };
        hosted.Use(copy =>
        {
            copy.State = CopyState.Complete;
            hosted.Primary = new ShardPrimary(copy, copy.TakeOwnership(), record, new PrimaryOptions(), new SimRandom(1), null!);
            return true;
        });
        _store.Record = ShardRecordState.From(record);

        // The silo accepts no new work, so its copy is not a candidate.
        _seen.Set(new FakeSilo().SiloAddress, SiloStatus.ShuttingDown);
        Assert.Equal(TakeoverVerdict.Reigned, (await _polls.DecideAsync(Shard)).Plan.Verdict);
        Assert.Equal(TakeoverVerdict.Unavailable, (await _polls.DecideAsync(Shard, ignoreLocalPrimary: true)).Plan.Verdict);
    }

    private static byte[] Barrier()
    {
        byte[] bytes = new byte[Mutation.LengthMax(0, 0)];
        return bytes[..Mutation.WriteBarrier(bytes)];
    }

    /// <summary>A store that may hold the cluster state and one shard record.</summary>
    private sealed class Store : IGrainStorage
    {
        public ClusterState? Cluster { get; set; }

        public ShardRecordState? Record { get; set; }

        public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            if ((object?)(typeof(T) == typeof(ClusterState) ? Cluster : Record) is T value)
                (grainState.State, grainState.ETag, grainState.RecordExists) = (value, "1", true);
            return Task.CompletedTask;
        }

        public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            Cluster = grainState.State as ClusterState ?? throw new NotSupportedException("No record is to be made.");
            return Task.CompletedTask;
        }

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => throw new NotSupportedException();
    }
}
