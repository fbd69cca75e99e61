using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Silo;
using Grid.Silo.Events;
using Grid.Silo.Hosting;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Storage;
using Xunit;
using SiloStatus = Orleans.Runtime.SiloStatus;

namespace Grid.Tests.Silo;

/// <summary>Tests how a silo monitors the metadata store by polling the cluster state.</summary>
public sealed class ClusterWatchTests
{
    private readonly OneState _storage = new();

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silo_without_a_primary_reports_store_failures_and_recoveries()
    {
        FakeMembership members = new();
        members.Set(new FakeSilo().SiloAddress, SiloStatus.Active);
        IOptions<GridOptions> options = Options.Create(new GridOptions());
        EventRing events = new("127.0.0.1:1@1", new FakeTimeProvider());
        await using ServiceProvider services = new ServiceCollection()
            .AddLogging().AddOptions()
            .AddKeyedSingleton<IGrainStorage>(options.Value.RecordStorage, _storage)
            .AddSingleton(options).AddSingleton(events).AddSingleton<TimeProvider>(new FakeTimeProvider()).AddSingleton<FailureReporter>().AddSingleton<ShardRecordStore>()
            .AddSingleton<IClusterMembershipService>(members).AddSingleton<ILocalSiloDetails>(new FakeSilo()).AddSingleton<SiloMembership>()
            .AddSingleton<PagePool>().AddSingleton(NodeServices.CreateCopies).AddSingleton<GridSettings>().AddSingleton<ClusterBootstrap>()
            .BuildServiceProvider();
        services.GetRequiredService<ClusterBootstrap>().Known = _storage.State;
        ClusterWatch watch = ActivatorUtilities.CreateInstance<ClusterWatch>(services);
        await watch.InspectAsync(Ending);
        Assert.Empty(events.Get(new EventQuery()));

        _storage.Failure = new TimeoutException("it is gone");
        for (int poll = 0; poll < 2; poll++)
            await Assert.ThrowsAsync<TimeoutException>(() => watch.InspectAsync(Ending));
        ClusterEvent reported = Assert.Single(events.Get(new EventQuery()));
        Assert.Equal((EventSeverity.Error, "the metadata store cannot be read, so takeovers are blocked: it is gone"), (reported.Severity, reported.Text));

        _storage.Failure = null;
        await watch.InspectAsync(Ending);
        Assert.StartsWith("the metadata store can be read again", events.Get(new EventQuery())[^1].Text);
    }

    /// <summary>A store that holds the state of an existing cluster, or does not respond.</summary>
    private sealed class OneState : IGrainStorage
    {
        public ClusterState State { get; } = new() { ShardCount = 1, Bootstrapped = true, FormatLevel = FormatLevels.Current };

        public Exception? Failure { get; set; }

        public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            if (Failure is { } failure)
                return Task.FromException(failure);
            (grainState.State, grainState.ETag, grainState.RecordExists) = ((T)(object)State, "1", true);
            return Task.CompletedTask;
        }

        public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => throw new NotSupportedException();

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => throw new NotSupportedException();
    }
}
