using System.Reflection;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Hosting;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Silo.Shards;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class ShardSupervisorTests
{
    [Fact]
    public async Task A_primary_that_never_answers_is_asked_again()
    {
        FakeMembership seen = new();
        seen.Set(new FakeSilo().SiloAddress, SiloStatus.Active);
        SiloMembership membership = new(seen, new FakeSilo());
        IOptions<GridOptions> options = Options.Create(new GridOptions { ShardCount = 1 });
        EventRing events = new(membership.Local, new FakeTimeProvider());
        await using ServiceProvider services = new ServiceCollection()
            .AddLogging().AddOptions()
            .AddKeyedSingleton(options.Value.RecordStorage, DispatchProxy.Create<IGrainStorage, MadeCluster>())
            .AddSingleton(options).AddSingleton(events).AddSingleton<TimeProvider>(new FakeTimeProvider()).AddSingleton<FailureReporter>().AddSingleton<ShardRecordStore>()
            .AddSingleton<DevelopmentTable>().AddSingleton<IClusterMembershipService>(seen).AddSingleton<ILocalSiloDetails>(new FakeSilo()).AddSingleton(membership)
            .AddSingleton<GridSettings>().AddSingleton<PagePool>().AddSingleton(NodeServices.CreateCopies).AddSingleton<ClusterBootstrap>()
            .BuildServiceProvider();
        IGrainFactory grains = DispatchProxy.Create<IGrainFactory, OneGrain>();
        using SiloRole role = new();
        using ShardSupervisor supervisor = new(
            services, services.GetRequiredService<ClusterBootstrap>(), new RecordPromise([], NullLogger<RecordPromise>.Instance, TimeProvider.System), membership, role, grains, options, NullLogger<ShardSupervisor>.Instance, TimeProvider.System)
        {
            AnswerTime = TimeSpan.FromMilliseconds(1),
        };
        var earlierProblems = supervisor.Problems;
        FakeLifecycle lifecycle = new();
        supervisor.Participate(lifecycle);
        await lifecycle.Observer!.OnStart(CancellationToken.None);
        await ((SilentPrimary)((OneGrain)grains).Primary).AskedAgain.Task.WaitAsync(TestContext.Current.CancellationToken);
        await lifecycle.Observer.OnStop(CancellationToken.None);

        // A health probe sorts the problems while the supervisor adds more, so it needs a snapshot.
        Assert.Single(supervisor.Problems);
        Assert.Empty(earlierProblems);
    }

    [Fact]
    public void A_served_shard_is_checked_once_per_round_and_any_other_on_every_tick()
    {
        for (int shard = 0; shard < 2 * ShardSupervisor.TicksPerRound; shard++)
        {
            Assert.Single(Enumerable.Range(3, ShardSupervisor.TicksPerRound), poll => ShardSupervisor.IsDue(shard, poll, roundsPerCheck: 1));
            Assert.Single(
                Enumerable.Range(3, ShardSupervisor.TicksPerRound * 30),
                poll => ShardSupervisor.IsDue(shard, poll, roundsPerCheck: 30));
        }
    }

    /// <summary>A store that holds the state of an existing cluster.</summary>
    public class MadeCluster : DispatchProxy
    {
        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (args!.OfType<IGrainState<ClusterState>>().FirstOrDefault() is { } state)
                (state.State, state.ETag, state.RecordExists) = (new ClusterState { ShardCount = 1, Bootstrapped = true }, "1", true);
            return Task.CompletedTask;
        }
    }

    /// <summary>A grain factory that always returns the same primary.</summary>
    public class OneGrain : DispatchProxy
    {
        public object Primary { get; } = Create<IShardReplicationGrain, SilentPrimary>();

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => Primary;
    }

    /// <summary>A primary that never answers.</summary>
    public class SilentPrimary : DispatchProxy
    {
        private int _calls;

        public TaskCompletionSource AskedAgain { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (Interlocked.Increment(ref _calls) == 2)
                AskedAgain.SetResult();
            return new ValueTask<string?>(new TaskCompletionSource<string?>().Task);
        }
    }

    private sealed class FakeLifecycle : ISiloLifecycle
    {
        public ILifecycleObserver? Observer { get; private set; }

        public int HighestCompletedStage => 0;

        public int LowestStoppedStage => 0;

        public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
        {
            Observer = observer;
            return new MemoryStream();
        }
    }
}
