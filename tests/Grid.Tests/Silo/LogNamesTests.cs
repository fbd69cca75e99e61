using System.Collections.Concurrent;
using Grid.Consensus;
using Grid.Node.Copies;
using Grid.Security;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Operators' filters and searches depend on these names.</summary>
public sealed class LogNamesTests
{
    private static readonly string[] Known =
    [
        "Copies.CopyClock", "Copies.FreedMemory", "Elastic.CopyCheck", "Elastic.Drainer", "Elastic.Rebalancer", "Elastic.SiloBook", "Events.MembershipEvents", "Events.SiloSampler",
        "Fronts.AcknowledgementSender", "Fronts.ReignMap", "Fronts.SiloFront", "Grains.OperatorGrain", "Grains.ReplicaGrain", "Grains.ShardGrain", "Keyspaces.KeyspaceKeeper",
        "Placement.ShardPlacementDirector", "Records.ClusterBootstrap", "Records.RecordPromise", "Records.ShardRecordStore", "Registers.VoterKeeper", "Requests.PairConnections",
        "Requests.PairListener", "Requests.PairSender", "Services.DeathWatch", "Services.LeaseRenewals", "Services.ShardKeeper", "Services.ShardPolls", "Services.SiloGreeter",
        "Services.SiloPulse", "Snapshots.SnapshotFiles", "Users.UserKeeper",
    ];

    [Fact]
    public void Log_categories_do_not_depend_on_namespaces()
    {
        using Names names = new();
        ServiceCollection services = new();
        services.AddLogging(logging => logging.AddProvider(names));
        LogNames.AddTo(services);
        using ServiceProvider provider = services.BuildServiceProvider();
        Type[] projects = [typeof(GridOptions), typeof(CopyHost), typeof(CallGate), typeof(VoterHost)];
        IEnumerable<Type> types = projects.SelectMany(static type => type.Assembly.GetTypes());
        IEnumerable<Type> loggers = types.SelectMany(type => type.GetConstructors()).SelectMany(constructor => constructor.GetParameters())
            .Select(parameter => parameter.ParameterType).Where(type => type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ILogger<>));
        foreach (Type logger in loggers)
            Assert.NotNull(provider.GetService(logger));

        Assert.Empty(Known.Select(name => $"Grid.Silo.{name}").Except(names.Asked.Keys));
        Assert.DoesNotContain(names.Asked.Keys, static name => name.Split('.') is ["Grid", "Node" or "Security" or "Consensus", ..]);
    }

    private sealed class Names : ILoggerProvider
    {
        public ConcurrentDictionary<string, bool> Asked { get; } = new(StringComparer.Ordinal);

        public ILogger CreateLogger(string categoryName)
        {
            Asked[categoryName] = true;
            return Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance;
        }

        public void Dispose()
        {
        }
    }
}
