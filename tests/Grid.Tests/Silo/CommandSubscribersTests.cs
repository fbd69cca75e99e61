using System.Collections.Immutable;
using Grid.Node.Copies;
using Grid.Silo;
using Grid.Silo.CommandStream;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Metadata;
using Orleans.Streams;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests how grain manifests determine whether an application's grains subscribe to the command streams.</summary>
public sealed class CommandSubscribersTests
{
    [Theory]
    [InlineData("audit", GridConstants.CommandStreams, true)]
    [InlineData("audit", "orders", false)]
    [InlineData("grid-replica", GridConstants.CommandStreams, false)]
    public void Others_than_replicas_that_subscribe_to_the_name_count(string grain, string streams, bool others)
    {
        Manifests manifests = new();
        CommandSubscribers subscribers = Create(manifests);
        Assert.False(subscribers.RequireStreams);

        // A silo with such a grain class joins.
        manifests.Current = Manifests.With(grain, new ImplicitStreamSubscriptionAttribute(streams));
        Assert.Equal(others, subscribers.RequireStreams);
    }

    [Fact]
    public void Open_links_learn_of_a_new_subscriber_on_the_next_idle_tick()
    {
        Manifests manifests = new();
        FakeTimeProvider time = new();
        using CopyClock clock = new(time, NullLogger<CopyClock>.Instance);
        using CopyWaker copy = clock.Wake(TaskScheduler.Default, static () => { });
        CommandSubscribers subscribers = Create(manifests, clock);

        manifests.Current = Manifests.With("audit", new ImplicitStreamSubscriptionAttribute(GridConstants.CommandStreams));
        time.Advance(TimeSpan.FromMilliseconds(300));

        Assert.True(subscribers.RequiredStreamsRecently);
    }

    internal static CommandSubscribers Create(Manifests manifests, CopyClock? clock = null) => new(
        new GrainBindingsResolver(manifests),
        [new DefaultStreamNamespacePredicateProvider()],
        new(Options.Create(new GridOptions())),
        clock ?? new(new FakeTimeProvider(), NullLogger<CopyClock>.Instance));

    internal sealed class Manifests : IClusterManifestProvider
    {
        public ClusterManifest Current { get; set; } = new(MajorMinorVersion.Zero, ImmutableDictionary<SiloAddress, GrainManifest>.Empty);

        public IAsyncEnumerable<ClusterManifest> Updates => throw new NotSupportedException();

        public GrainManifest LocalGrainManifest => throw new NotSupportedException();

        public static ClusterManifest With(string grain, ImplicitStreamSubscriptionAttribute subscription)
        {
            ImmutableDictionary<string, string> properties = subscription.GetBindings(null!, typeof(object), GrainType.Create(grain))
                .SelectMany(static binding => binding)
                .ToImmutableDictionary(static pair => $"{WellKnownGrainTypeProperties.BindingPrefix}.0.{pair.Key}", static pair => pair.Value ?? "", StringComparer.Ordinal);
            GrainManifest manifest = new(
                ImmutableDictionary<GrainType, GrainProperties>.Empty.Add(GrainType.Create(grain), new GrainProperties(properties)),
                ImmutableDictionary<GrainInterfaceType, GrainInterfaceProperties>.Empty);
            return new ClusterManifest(new MajorMinorVersion(1, 0), ImmutableDictionary<SiloAddress, GrainManifest>.Empty.Add(new FakeSilo().SiloAddress, manifest));
        }
    }
}
