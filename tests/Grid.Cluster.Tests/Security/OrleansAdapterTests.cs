using System.Collections.Concurrent;
using System.Net.Sockets;
using Grid.Client.OrleansInternals;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.DurableStreams.OrleansInternals;
using Grid.Security.OrleansInternals;
using Grid.Silo.Hosting;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Metadata;
using Orleans.Samples;
using Orleans.Serialization;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>Provokes the errors and IDs that the <c>OrleansInternals</c> folders recognize, on a silo without Grid.</summary>
public sealed class OrleansAdapterTests(PlainOrleansSilo silo) : IClassFixture<PlainOrleansSilo>
{
    private static readonly string[] MiddlewareOrder = ["first", "configured", "post-configured", "last 1", "last 2"];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IServiceProvider Services => silo.Host.Services;

    private IGrainFactory Grains => Services.GetRequiredService<IGrainFactory>();

    [Fact]
    public async Task The_middleware_of_a_client_runs_between_the_first_and_the_last_steps()
    {
        ConcurrentQueue<string> steps = new();
        using IHost client = await StartClientAsync(services =>
        {
            ClientConnectionHooks.AddLast(services, Record(steps, "last 1"));
            services.PostConfigure<ClientConnectionOptions>(options => options.ConfigureConnection(Record(steps, "post-configured")));
            services.Configure<ClientConnectionOptions>(options => options.ConfigureConnection(Record(steps, "configured")));
            ClientConnectionHooks.AddLast(services, Record(steps, "last 2"));
            ClientConnectionHooks.AddFirst(services, Record(steps, "first"));
            ClientConnectionHooks.AddFirst(services, Record(steps, "first"));
        });
        Assert.Equal(MiddlewareOrder, steps.Take(MiddlewareOrder.Length));
        await client.StopAsync(Token);
    }

    [Fact]
    public async Task The_middleware_of_a_silo_runs_between_the_first_and_the_last_steps()
    {
        ConcurrentQueue<string> steps = new();
        ServiceCollection services = new();
        SiloConnectionHooks.AddLast(services, Record(steps, "last 1"), Record(steps, "last 1"), Record(steps, "last 1"));
        services.PostConfigure<SiloConnectionOptions>(options => AddToAll(options, Record(steps, "post-configured")));
        services.Configure<SiloConnectionOptions>(options => AddToAll(options, Record(steps, "configured")));
        SiloConnectionHooks.AddLast(services, Record(steps, "last 2"), Record(steps, "last 2"), Record(steps, "last 2"));
        SiloConnectionHooks.AddFirst(services, Record(steps, "first"), Record(steps, "first"), Record(steps, "first"));
        await using ServiceProvider provider = services.BuildServiceProvider();
        SiloConnectionOptions.ISiloConnectionBuilderOptions ports = provider.GetRequiredService<IOptions<SiloConnectionOptions>>().Value;
        ConnectionBuilder gateway = new(provider);
        ConnectionBuilder inbound = new(provider);
        ports.ConfigureGatewayInboundBuilder(gateway);
        ports.ConfigureSiloInboundBuilder(inbound);
        ConnectionDelegate outbound = SiloConnectionHooks.BuildOutbound(provider, static _ => Task.CompletedTask);

        foreach (ConnectionDelegate pipeline in new[] { gateway.Build(), inbound.Build(), outbound })
        {
            steps.Clear();
            await using DefaultConnectionContext connection = new();
            await pipeline(connection);
            Assert.Equal(MiddlewareOrder, steps);
        }

        static void AddToAll(SiloConnectionOptions options, Action<IConnectionBuilder> step)
        {
            options.ConfigureGatewayInboundConnection(step);
            options.ConfigureSiloInboundConnection(step);
            options.ConfigureSiloOutboundConnection(step);
        }
    }

    [Fact]
    public async Task The_client_inside_a_silo_is_not_an_external_client()
    {
        using IHost client = await StartClientAsync(static _ => { });
        await Grains.GetGrain<ISampleGrain>(1).PingAsync();
        await client.Services.GetRequiredService<IGrainFactory>().GetGrain<ISampleGrain>(2).PingAsync();
        await client.StopAsync(Token);

        GrainId hosted = silo.Senders[1];
        GrainId external = silo.Senders[2];
        Assert.True(hosted.IsClient());
        Assert.False(OrleansNames.IsExternalClient(hosted));
        Assert.False(OrleansConventions.IsExternalClient(hosted));
        Assert.True(OrleansNames.IsExternalClient(external));
        Assert.True(OrleansConventions.IsExternalClient(external));
    }

    [Fact]
    public async Task The_handshake_of_a_peer_that_is_not_a_client_is_recognized_as_refused()
    {
        using TcpClient peer = new();
        await peer.ConnectAsync(EmbeddedHost.GatewayOf(silo.Host), Token);
        GatewayPreamble handshake = new() { ClusterId = PlainOrleansSilo.ClusterId };
        await peer.GetStream().WriteAsync(handshake.ToFrame(Services.GetRequiredService<Serializer<GatewayPreamble>>()), Token);

        Exception refusal = await silo.HandshakeFailure.Task.WaitAsync(Until.Limit, Token);
        Assert.True(OrleansErrors.IsRefusedHandshake(refusal), $"{refusal}");
        Assert.False(OrleansErrors.IsOtherCluster(refusal));
    }

    [Fact]
    public async Task A_call_to_a_missing_service_is_recognized()
    {
        SiloAddress address = Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        GrainId missing = SystemTargetGrainId.Create(SystemTargetGrainId.CreateGrainType("missing"), address).GrainId;
        Exception rejection = await Assert.ThrowsAnyAsync<Exception>(() => Grains.GetGrain<ISampleGrain>(missing).PingAsync());
        Assert.True(OrleansErrors.IsMissingService(rejection), $"{rejection}");
    }

    [Fact]
    public async Task A_response_timeout_is_recognized()
    {
        SilentObserver observer = new();
        ISilentObserver reference = Grains.CreateObjectReference<ISilentObserver>(observer);
        Exception timeout = await Assert.ThrowsAnyAsync<Exception>(reference.WaitAsync);
        observer.Response.SetResult();
        Assert.True(OrleansConventions.IsResponseTimeout(timeout), $"{timeout}");
        Assert.False(OrleansConventions.IsResponseTimeout(new TimeoutException()));
    }

    [Fact]
    public async Task The_manifest_has_its_service_and_names_the_assembly_of_a_grain()
    {
        ConcurrentQueue<GrainType> targets = new();
        using IHost client = await StartClientAsync(services => services.AddSingleton<IOutgoingGrainCallFilter>(new TargetLog(targets)));
        await client.StopAsync(Token);
        Assert.Contains(GrainType.Create(OrleansNames.ManifestService), targets);

        GrainManifest manifest = Services.GetRequiredService<IClusterManifestProvider>().LocalGrainManifest;
        GrainProperties sample = manifest.Grains[GrainType.Create(SampleGrain.Type)];
        Assert.Equal(typeof(SampleGrain).Assembly.GetName().Name, sample.Properties[OrleansNames.AssemblyProperty]);
    }

    [Fact]
    public void The_distributed_directory_is_the_last_lifecycle_participant_that_it_registers() => Assert.Same(
        Services.GetRequiredKeyedService<IGrainDirectory>(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY),
        silo.LastParticipant.ImplementationFactory!(Services));

    [Fact]
    public void The_log_category_of_the_directory_is_a_type_of_Orleans() =>
        Assert.NotNull(typeof(ISiloLifecycle).Assembly.GetType(ShutdownLog.Source));

    private static Action<IConnectionBuilder> Record(ConcurrentQueue<string> steps, string name) => pipeline => pipeline.Use(
        next => context =>
        {
            steps.Enqueue(name);
            return next(context);
        });

    private async Task<IHost> StartClientAsync(Action<IServiceCollection> configure)
    {
        IHost client = EmbeddedHost.Build(builder => builder.UseOrleansClient(orleans =>
        {
            orleans.UseStaticClustering(EmbeddedHost.GatewayOf(silo.Host));
            orleans.Configure<ClusterOptions>(static cluster => cluster.ClusterId = PlainOrleansSilo.ClusterId);
            configure(orleans.Services);
        }));
        await client.StartAsync(Token);
        return client;
    }

    private sealed class TargetLog(ConcurrentQueue<GrainType> targets) : IOutgoingGrainCallFilter
    {
        public Task Invoke(IOutgoingGrainCallContext context)
        {
            targets.Enqueue(context.TargetId.Type);
            return context.Invoke();
        }
    }

    private sealed class SilentObserver : ISilentObserver
    {
        public TaskCompletionSource Response { get; } = new();

        public Task WaitAsync() => Response.Task;
    }
}

/// <summary>An observer whose calls time out.</summary>
internal interface ISilentObserver : IGrainObserver
{
    [ResponseTimeout("00:00:00.01")]
    Task WaitAsync();
}

/// <summary>A silo without Grid that records what Orleans does.</summary>
public sealed class PlainOrleansSilo : IAsyncLifetime
{
    internal const string ClusterId = "plain";

    internal IHost Host { get; private set; } = null!;

    /// <summary>The sender of the last call to each <see cref="ISampleGrain"/>, by the grain's key.</summary>
    internal ConcurrentDictionary<long, GrainId> Senders { get; } = new();

    /// <summary>The first failure of a connection that the gateway has refused.</summary>
    internal TaskCompletionSource<Exception> HandshakeFailure { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The last lifecycle participant after the distributed directory was added.</summary>
    internal ServiceDescriptor LastParticipant { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Host = EmbeddedHost.Build(builder => builder.UseOrleans(Configure));
        await Host.StartAsync(TestContext.Current.CancellationToken);
    }

    public async ValueTask DisposeAsync() => await EmbeddedHost.StopAsync(Host);

    private void Configure(ISiloBuilder silo)
    {
        int[] ports = Ports.Free(2);
        silo.UseLocalhostClustering(ports[0], ports[1], clusterId: ClusterId);
#pragma warning disable ORLEANSEXP003 // The directory is marked experimental.
        silo.AddDistributedGrainDirectory();
#pragma warning restore ORLEANSEXP003
        LastParticipant = silo.Services.Last(static service => service.ServiceType == typeof(ILifecycleParticipant<ISiloLifecycle>));
        silo.AddIncomingGrainCallFilter(call =>
        {
            if (call.Grain is SampleGrain)
                Senders[call.TargetId.GetIntegerKey()] = call.SourceId!.Value;
            return call.Invoke();
        });
        SiloConnectionHooks.AddLast(silo.Services, gateway: port => port.Use(next => context => RecordFailureAsync(next, context)));
    }

    private async Task RecordFailureAsync(ConnectionDelegate next, ConnectionContext context)
    {
        try
        {
            await next(context);
        }
        catch (InvalidOperationException failure)
        {
            HandshakeFailure.TrySetResult(failure);
            throw;
        }
    }
}
