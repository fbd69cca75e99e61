using System.Reflection;
using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Commands.Operations;
using Grid.Tests.Client;
using Microsoft.Extensions.Time.Testing;
using Xunit;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Tests.Server;

/// <summary>Tests the detection that a draining silo is empty.</summary>
public sealed class DrainCommandTests
{
    private const string Drained = "127.0.0.1:11111@1";
    private const string Other = "127.0.0.1:11112@1";

    [Fact]
    public async Task A_silo_that_does_not_report_its_copies_is_not_treated_as_empty()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, ScriptedGrid>();
        Queue<ClusterStatus> reported = ((ScriptedGrid)(object)grid).Reported;
        reported.Enqueue(Status(answers: false, holds: false));
        reported.Enqueue(Status(answers: true, holds: true));
        reported.Enqueue(Status(answers: false, holds: false));
        reported.Enqueue(Status(answers: true, holds: false));
        Assert.Equal(ExitCode.Done, await DrainCommand.WaitAsync(grid, Drained, "silo-0", new VirtualTime(), TestContext.Current.CancellationToken));
        Assert.Empty(reported);
    }

    [Fact]
    public async Task The_wait_for_a_live_silo_that_never_reports_its_copies_is_limited()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, ScriptedGrid>();
        Queue<ClusterStatus> reported = ((ScriptedGrid)(object)grid).Reported;
        for (int minute = 1; minute <= 3; minute++)
            reported.Enqueue(Status(answers: false, holds: false));
        FakeTimeProvider hasty = new() { AutoAdvanceAmount = TimeSpan.FromMinutes(1) };
        CommandException silent = await Assert.ThrowsAsync<CommandException>(() => DrainCommand.WaitAsync(grid, Drained, "silo-0", hasty, TestContext.Current.CancellationToken));
        Assert.Equal(ExitCode.Failed, silent.ExitCode);
        Assert.StartsWith("silo-0 has not reported its copies for 2 minutes", silent.Message, StringComparison.Ordinal);
        Assert.Empty(reported);
    }

    [Fact]
    public async Task A_silo_that_ends_with_its_copies_is_not_taken_for_empty()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, ScriptedGrid>();
        Queue<ClusterStatus> reported = ((ScriptedGrid)(object)grid).Reported;
        ClusterStatus holding = Status(answers: true, holds: true);
        reported.Enqueue(holding);
        reported.Enqueue(holding with { Silos = [holding.Silos[1]], Shards = [holding.Shards[0] with { Copies = [] }] });
        CommandException ended = await Assert.ThrowsAsync<CommandException>(() => DrainCommand.WaitAsync(grid, Drained, "silo-0", new VirtualTime(), TestContext.Current.CancellationToken));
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
    public class ScriptedGrid : DispatchProxy
    {
        public Queue<ClusterStatus> Reported { get; } = new();

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => Task.FromResult(Reported.Dequeue());
    }
}
