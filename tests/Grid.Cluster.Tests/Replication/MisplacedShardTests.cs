using System.Collections.Concurrent;
using Grid.Silo.Contracts;
using Grid.Silo.Shards;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime.Diagnostics;
using Orleans.Runtime.GrainDirectory;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Checks the activations that a stale location creates on a silo that has just handed its shard over.</summary>
[Collection(SharedSilos.Name)]
public sealed class MisplacedShardTests(StableSilos live)
{
    /// <summary>After a second deactivation, Orleans never forwards a call that still reaches the dead activation.</summary>
    [Fact]
    public async Task A_misplaced_activation_is_deactivated_only_once()
    {
        GridCluster cluster = await live.HealthyAsync();
        InProcessSiloHandle former = cluster.PrimaryOf(0);
        IGrainDirectoryCache locations = cluster.ServicesOf(former).GetRequiredService<IGrainDirectoryCache>();
        IShardReplicationGrain shard = cluster.ServicesOf(former).GetRequiredService<IGrainFactory>().GetGrain<IShardReplicationGrain>(0);
        ShardLifecycles lifecycles = new(former.SiloAddress);
        using IDisposable subscription = GrainLifecycleEvents.AllEvents.Subscribe(lifecycles);

        // Delay the receiver's takeover. Afterward, the directory would reject the activation before the grain runs.
        TaskCompletionSource answers = new(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Records.Answers = answers.Task;
        List<Task> calls = [];
        try
        {
            await cluster.HandOverAsync(0, Assert.Single(cluster.ReplicasOf(0)), asks: former);
            await Until.AnswersAsync("the former silo has had a misplaced activation", () =>
            {
                locations.AddOrUpdate(new GrainAddress { GrainId = ShardDirectory.IdOf(0), SiloAddress = former.SiloAddress }, version: 0);
                calls.Add(shard.EnsureAsync().AsTask());
                return Task.FromResult(lifecycles.Misplaced().Length > 0);
            });
        }
        finally
        {
            answers.SetResult();
        }

        // Orleans rejects a call that stale locations have misdirected too often.
        await Until.HasOutcomeAsync("the calls", Task.WhenAll(calls));
        await cluster.UntilHealthyAsync(copies: 2);
        Assert.All(lifecycles.Misplaced(), static events => Assert.Single(events.OfType<GrainLifecycleEvents.Deactivating>()));
    }

    /// <summary>Records the events of shard 0 on one silo.</summary>
    private sealed class ShardLifecycles(SiloAddress silo) : IObserver<GrainLifecycleEvents.LifecycleEvent>
    {
        private readonly ConcurrentQueue<GrainLifecycleEvents.LifecycleEvent> _events = new();

        /// <summary>Returns the events of each activation that has ended itself before it became active.</summary>
        public IEnumerable<GrainLifecycleEvents.LifecycleEvent>[] Misplaced() =>
        [
            .. _events.GroupBy(static each => each.GrainContext).Where(static events =>
                events.First() is GrainLifecycleEvents.Created
                && !events.Any(static each => each is GrainLifecycleEvents.Activated)
                && events.OfType<GrainLifecycleEvents.Deactivated>()
                    .Any(static ended => ended.Reason.ReasonCode == DeactivationReasonCode.ApplicationRequested)),
        ];

        public void OnNext(GrainLifecycleEvents.LifecycleEvent value)
        {
            if (value.GrainContext.GrainId == ShardDirectory.IdOf(0) && silo.Equals(value.GrainContext.Address.SiloAddress))
                _events.Enqueue(value);
        }

        public void OnError(Exception error)
        {
        }

        public void OnCompleted()
        {
        }
    }
}
