using System.Reflection;
using Grid.Client.Contracts;
using Grid.Security;
using Grid.Silo;
using Grid.Silo.Contracts;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Checks which of Grid's grains a client can reach in a cluster with users.</summary>
public sealed class ClientGrainTests
{
    /// <summary>The contracts in the client's assembly that only silos may call if there are users.</summary>
    private static readonly Type[] SiloContracts = [typeof(IShardGrain), typeof(IRegionSiloGrain)];

    private readonly TargetRules _rules = FrameGuardTests.Rules();

    internal static Type[] GrainClasses { get; } =
        [.. typeof(GridOptions).Assembly.GetTypes().Where(static type => type.IsSubclassOf(typeof(Grain)) && !type.IsAbstract)];

    [Fact]
    public void Exactly_the_grains_with_a_client_contract_are_reachable() => Assert.Equal(
        GrainClasses.Where(static grain => grain.GetInterfaces().Except(SiloContracts).Any(IsOfClient)),
        GrainClasses.Where(IsReachable));

    [Fact]
    public void Every_reachable_grain_filters_its_calls() => Assert.All(
        GrainClasses.Where(IsReachable),
        static grain => Assert.True(grain.IsAssignableTo(typeof(IIncomingGrainCallFilter))));

    private static bool IsOfClient(Type contract) => contract.Assembly == typeof(IShardGrain).Assembly;

    private bool IsReachable(Type grain) =>
        _rules.MaySend(grain.GetCustomAttribute<GrainTypeAttribute>()!.GetGrainType(null!, grain).AsSpan(), isAnswer: false);
}
