using System.Reflection;
using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Commands.Operations;
using Grid.Tests.Client;
using Microsoft.Extensions.Time.Testing;
using Xunit;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Tests.Server;

/// <summary>Tests the detection that a draining silo is empty, and the dry run.</summary>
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

    [Theory]
    [InlineData(0, Other, "the memory of silo-0, silo-1 was not checked")]
    [InlineData(1 << 20, null, "the size of shard 0 is unknown")]
    public async Task A_dry_run_waits_for_the_sizes_and_fails_without_them(long capacityBytes, string? primary, string reason)
    {
        ClusterStatus incomplete = Sized(capacityBytes, primary);
        Assert.Equal(ExitCode.Done, await CheckAsync(incomplete, Sized(1 << 20, Other)));

        CommandException failure = await Assert.ThrowsAsync<CommandException>(() => CheckAsync(incomplete, incomplete));
        Assert.Equal(ExitCode.Failed, failure.ExitCode);
        Assert.Contains(reason, failure.Message, StringComparison.Ordinal);
    }

    /// <summary>Runs a dry run that has time for two statuses.</summary>
    private static Task<int> CheckAsync(ClusterStatus first, ClusterStatus second)
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, ScriptedGrid>();
        ((ScriptedGrid)(object)grid).Reported.Enqueue(first);
        ((ScriptedGrid)(object)grid).Reported.Enqueue(second);
        FakeTimeProvider time = new() { AutoAdvanceAmount = TimeSpan.FromSeconds(20) };
        return DrainCommand.CheckAsync(grid, ["silo-0"], TimeSpan.FromSeconds(30), time, TestContext.Current.CancellationToken);
    }

    private static ClusterStatus Sized(long capacityBytes, string? primary)
    {
        ClusterStatus status = Status(answers: true, holds: true);
        return status with
        {
            Silos = [.. status.Silos.Select(silo => silo with { CapacityBytes = capacityBytes })],
            Shards = [status.Shards[0] with { Primary = primary }],
        };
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
