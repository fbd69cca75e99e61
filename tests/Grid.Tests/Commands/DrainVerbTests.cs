using System.Reflection;
using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Commands.Operations;
using Grid.Tests.Client;
using Microsoft.Extensions.Time.Testing;
using Xunit;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Tests.Commands;

/// <summary>Tests the detection that a draining silo is empty.</summary>
public sealed class DrainVerbTests
{
    private const string Drained = "127.0.0.1:11111@1";
    private const string Other = "127.0.0.1:11112@1";

    [Fact]
    public async Task A_silo_that_does_not_say_what_it_has_is_not_taken_for_empty()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, TellingGrid>();
        Queue<ClusterStatus> told = ((TellingGrid)(object)grid).Told;
        told.Enqueue(Status(answers: false, holds: false));
        told.Enqueue(Status(answers: true, holds: true));
        told.Enqueue(Status(answers: false, holds: false));
        told.Enqueue(Status(answers: true, holds: false));
        Assert.Equal(ExitCode.Done, await DrainVerb.WaitAsync(grid, Drained, "silo-0", new VirtualTime(), TestContext.Current.CancellationToken));
        Assert.Empty(told);
    }

    [Fact]
    public async Task A_silo_that_lives_and_never_says_what_it_has_is_not_waited_for_for_ever()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, TellingGrid>();
        Queue<ClusterStatus> told = ((TellingGrid)(object)grid).Told;
        for (int minute = 1; minute <= 3; minute++)
            told.Enqueue(Status(answers: false, holds: false));
        FakeTimeProvider hasty = new() { AutoAdvanceAmount = TimeSpan.FromMinutes(1) };
        CommandException silent = await Assert.ThrowsAsync<CommandException>(() => DrainVerb.WaitAsync(grid, Drained, "silo-0", hasty, TestContext.Current.CancellationToken));
        Assert.Equal(ExitCode.Failed, silent.ExitCode);
        Assert.StartsWith("silo-0 has not reported its copies for 2 minutes", silent.Message, StringComparison.Ordinal);
        Assert.Empty(told);
    }

    [Fact]
    public async Task A_silo_that_ends_with_its_copies_is_not_taken_for_empty()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, TellingGrid>();
        Queue<ClusterStatus> told = ((TellingGrid)(object)grid).Told;
        ClusterStatus holding = Status(answers: true, holds: true);
        told.Enqueue(holding);
        told.Enqueue(holding with { Silos = [holding.Silos[1]], Shards = [holding.Shards[0] with { Copies = [] }] });
        CommandException ended = await Assert.ThrowsAsync<CommandException>(() => DrainVerb.WaitAsync(grid, Drained, "silo-0", new VirtualTime(), TestContext.Current.CancellationToken));
        Assert.StartsWith("silo-0 left the cluster", ended.Message, StringComparison.Ordinal);
    }

    private static ClusterStatus Status(bool answers, bool holds) => new()
    {
        Silos = [new SiloStatus { Address = Drained, Name = "silo-0", State = "Active", Weight = answers ? 100 : 0 }, new SiloStatus { Address = Other, Name = "silo-1", State = "Active", Weight = 100 }],
        Shards = [new ShardStatus { Shard = 0, Copies = holds ? [new CopyStatus { Shard = 0, Silo = Drained, CopyId = "a", State = "Complete", Phase = "Following" }] : [] }],
        Replicas = 1,
        Warnings = [],
    };

    /// <summary>A fake cluster that returns a sequence of statuses.</summary>
    public class TellingGrid : DispatchProxy
    {
        public Queue<ClusterStatus> Told { get; } = new();

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => Task.FromResult(Told.Dequeue());
    }
}
