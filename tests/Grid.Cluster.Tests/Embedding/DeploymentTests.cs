using Grid.Silo;
using Grid.Silo.Requests;
using Grid.Silo.Shards;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Placement;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests the work that an application's instances do or avoid while they start and stop.</summary>
public sealed class DeploymentTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_instance_calls_no_shard_while_the_cluster_waits_for_its_bootstrap()
    {
        ShardCallCounter counter = new();
        using IHost host = Build(
            services => services.AddSingleton<IOutgoingGrainCallFilter>(counter)
                .Configure<GridProcessOptions>(static process => process.FilterInternalCalls = true),
            "Grid:BootstrapSilos=2",
            "Silo:StartWaitSeconds=1");

        await host.StartAsync(Token);

        Assert.Equal(0, counter.Count);
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task An_instance_polls_the_primaries_before_it_becomes_active()
    {
        using IHost first = Build(static _ => { });
        await first.StartAsync(Token);
        TaskCompletionSource polled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Stage beforeActive = new(ServiceLifecycleStage.BecomeActive - 1) { OnStart = () => Until.OverAsync("the poll ends", polled.Task) };
        using IHost second = BuildJoining(first, beforeActive);
        second.Services.GetRequiredService<PrimaryMap>().Updated += () => polled.TrySetResult();

        await second.StartAsync(Token);

        await second.StopAsync(Token);
        await first.StopAsync(Token);
    }

    [Fact]
    public async Task A_call_avoids_the_cached_location_on_an_instance_that_already_rejects_calls()
    {
        using IHost first = Build(static _ => { });
        await first.StartAsync(Token);
        Stage rejecting = new(ServiceLifecycleStage.RuntimeServices - 1);
        using IHost second = BuildJoining(first, rejecting);
        await second.StartAsync(Token);
        ILocatedGrain grain = null!;
        await Until.AnswersAsync("a grain is placed on the second instance", async () =>
        {
            grain = first.Services.GetRequiredService<IGrainFactory>().GetGrain<ILocatedGrain>(Guid.NewGuid());
            return AddressOf(second).Equals(await grain.GetSiloAsync());
        });
        Task<SiloAddress> call = null!;
        rejecting.OnStop = async () =>
        {
            await first.Services.GetRequiredService<IClusterMembershipService>().Refresh(cancellationToken: Token);
            call = grain.GetSiloAsync();
            await ((Task)call).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        };

        await second.StopAsync(Token);

        Assert.Equal(AddressOf(first), await call);
        await first.StopAsync(Token);
    }

    private static SiloAddress AddressOf(IHost host) => host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    private static IHost BuildJoining(IHost first, Stage stage) => Build(
        services => services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(stage),
        $"ConnectionStrings:grid={AddressOf(first).Endpoint}");

    private static IHost Build(Action<IServiceCollection> add, params string[] settings) => EmbeddedHost.Build(
        builder => add(builder.AddGrid().Services),
        ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", EmbeddedHost.LongTimeout, .. settings]);

    private sealed class Stage(int stage) : ILifecycleParticipant<ISiloLifecycle>
    {
        public Func<Task> OnStart { get; init; } = static () => Task.CompletedTask;

        public Func<Task> OnStop { get; set; } = static () => Task.CompletedTask;

        public void Participate(ISiloLifecycle lifecycle) =>
            lifecycle.Subscribe(nameof(Stage), stage, token => Task.Run(OnStart, token), token => Task.Run(OnStop, token));
    }

    private sealed class ShardCallCounter : IOutgoingGrainCallFilter
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        public Task Invoke(IOutgoingGrainCallContext context)
        {
            if (context.TargetId.Type == GrainType.Create(ShardDirectory.ShardType))
                Interlocked.Increment(ref _count);
            return context.Invoke();
        }
    }
}

/// <summary>A grain of the application that reports its silo.</summary>
public interface ILocatedGrain : IGrainWithGuidKey
{
    Task<SiloAddress> GetSiloAsync();
}

[RandomPlacement]
public sealed class LocatedGrain(ILocalSiloDetails silo) : Grain, ILocatedGrain
{
    public Task<SiloAddress> GetSiloAsync() => Task.FromResult(silo.SiloAddress);
}
