using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Installation;
using Grid.Server.Installation.Rollouts;
using Xunit;

namespace Grid.Tests.Server.Rollouts;

/// <summary>Tests the dry run of a harmful rollout, and the option that starts it anyway, on a model whose silos are nearly full.</summary>
public sealed class RolloutPreflightTests : IClusterControl
{
    private const long MiB = 1 << 20;

    private readonly ModelCluster _cluster = new();
    private readonly List<string> _warnings = [];
    private long _capacityBytes = 1000 * MiB;
    private bool _isStopped;

    [Fact]
    public async Task A_dry_run_refuses_what_the_rollout_refuses()
    {
        Rollout rollout = NewRollout();
        List<SiloChange> changes = await PlanAsync(rollout);

        CommandException dry = await Assert.ThrowsAsync<CommandException>(() => rollout.DryRunAsync(changes));
        CommandException real = await Assert.ThrowsAsync<CommandException>(() => rollout.RunAsync(changes));

        Assert.Equal((ExitCode.No, real.Message), (dry.ExitCode, dry.Message));
        Assert.Contains("add --skip-preflight", real.Message, StringComparison.Ordinal);
        Assert.Equal([0, 0, 0], _cluster.Restarts);
        Assert.Empty(_warnings);
    }

    [Theory]
    [InlineData(true, "the consequences were not checked")]
    [InlineData(false, "the memory of host1, host2, host3 was not checked")]
    public async Task A_dry_run_that_cannot_check_only_warns(bool isStopped, string warning)
    {
        _isStopped = isStopped;
        _capacityBytes = 0;
        Rollout rollout = NewRollout();

        await rollout.DryRunAsync(await PlanAsync(rollout));

        Assert.Contains(warning, Assert.Single(_warnings), StringComparison.Ordinal);
    }

    /// <summary>The model asserts that no silo stops while another is out of sync.</summary>
    [Fact]
    public async Task Without_the_preflight_a_rollout_still_waits_for_each_silo()
    {
        Rollout rollout = NewRollout(skipsPreflight: true);

        await rollout.RunAsync(await PlanAsync(rollout));

        Assert.Equal([1, 1, 1], _cluster.Restarts);
        Assert.All(_cluster.Hosts.Values, static host => Assert.True(host.IsInSync));
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task<ClusterStatus> IClusterControl.GetStatusAsync()
    {
        ClusterStatus status = _isStopped ? throw new CommandException(ExitCode.Unreachable, "no silo.") : await _cluster.GetStatusAsync();
        return status with
        {
            Silos = [.. status.Silos.Select(silo => silo with { CapacityBytes = _capacityBytes, MemoryBytesMax = _capacityBytes })],
            Shards = [.. status.Shards.Select(shard => shard with { NonEvictableBytes = _capacityBytes * 4 / 5 })],
        };
    }

    Task IClusterControl.DrainAsync(string address) => throw new NotSupportedException();

    Task IClusterControl.GrantAsync(string user, string grant) => throw new NotSupportedException();

    private static Task<List<SiloChange>> PlanAsync(Rollout rollout) => new SettingsRollout(
        rollout, new Dictionary<string, string?> { ["Grid:MemoryMax"] = "500MiB", ["Silo:Zone"] = "a" }, overwrites: false).PlanAsync();

    private Rollout NewRollout(bool skipsPreflight = false)
    {
        Rollout model = _cluster.NewRollout();
        return new Rollout(ClusterDirectory.Read(_cluster.Root), this, (_, silo) => model.HostOf(silo), TextWriter.Null)
        {
            MaxWait = model.MaxWait,
            Time = model.Time,
            Pause = model.Pause,
            SkipsPreflight = skipsPreflight,
            Warn = _warnings.Add,
        };
    }
}
