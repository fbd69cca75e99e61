using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests that Orleans' loops run on the silo's aligned clock. Otherwise, only the idle CPU time would show it.</summary>
[Collection(SharedSilos.Name)]
public sealed class OrleansTimeTests(StableSilos live)
{
    private static readonly string[] Keys = [TimeProviderNames.Membership, TimeProviderNames.SystemTimers, TimeProviderNames.Messaging];

    [Fact]
    public async Task A_silo_has_the_aligned_clock_under_the_keys_of_Orleans()
    {
        GridCluster cluster = await live.HealthyAsync();
        IServiceProvider silo = cluster.ServicesOf(cluster.Silos[0]);
        Assert.All(Keys, key => Assert.IsType<OrleansTime>(silo.GetRequiredKeyedService<TimeProvider>(key)));
    }

    [Fact]
    public async Task Orleans_creates_timers_on_the_clock_of_each_key()
    {
        Dictionary<string, ObservedTime> clocks = Keys.ToDictionary(static key => key, static _ => new ObservedTime());
        await using GridCluster cluster = await GridCluster.StartAsync(1, static options => options.ShardCount = 1, services: services =>
        {
            foreach ((string key, ObservedTime clock) in clocks)
                services.AddKeyedSingleton<TimeProvider>(key, clock);
        });

        foreach ((string key, ObservedTime clock) in clocks)
            await Until.TrueAsync($"{key} has a timer", () => clock.HasTimer);
    }

    private sealed class ObservedTime : TimeProvider
    {
        private volatile bool _hasTimer;

        public bool HasTimer => _hasTimer;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            _hasTimer = true;
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }
}
