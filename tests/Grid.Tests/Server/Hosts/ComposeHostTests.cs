using Grid.Server;
using Grid.Server.Installation;
using Grid.Server.Installation.Hosts;
using Grid.Server.Installation.Programs;
using Xunit;

namespace Grid.Tests.Server.Hosts;

/// <summary>Tests the calls of <c>docker</c>, without running it.</summary>
public sealed class ComposeHostTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-compose-");
    private readonly RecordingRunner _docker = new();
    private readonly ISiloHost _host;

    public ComposeHostTests()
    {
        ClusterPlan plan = ClusterPlan.Create(["a b c"], SiloRunner.Compose, new ClusterPorts(11111, 30000, 8080), static _ => null);
        ClusterDirectory cluster = ClusterDirectory.Read(ClusterFiles.Write(plan, _home.FullName));
        _host = new HostFactory(_docker, cluster.Root, static _ => { }, askPassword: null).Create(cluster, cluster.Silos[0]);
    }

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public async Task A_repeated_start_does_not_record_edits_that_the_running_container_lacks()
    {
        string? first = await _host.ReadAsync("silo.json");
        await _host.StartAsync();
        await _host.WriteAsync("silo.json", "{}");
        await _host.StartAsync();

        Assert.Equal(first, await _host.ReadAsync(HostFiles.Applied));
        Assert.Equal("compose up --detach --no-recreate a", string.Join(' ', _docker.Last!.Arguments));
    }

    [Fact]
    public async Task A_check_accepts_only_warnings_and_leaves_no_file()
    {
        _docker.Code = ExitCode.No;
        await _host.StageAsync("grid:next");
        Assert.Equal("grid:next", _docker.Last!.Variables["GRID_IMAGE"]);

        _docker.Code = ExitCode.Usage;
        await Assert.ThrowsAsync<CommandException>(() => _host.CheckAsync("{}"));
        Assert.Null(await _host.ReadAsync(HostFiles.Candidate));
    }

    private sealed class RecordingRunner() : ProgramRunner("", CancellationToken.None)
    {
        public int Code { get; set; }

        public ProgramCall? Last { get; private set; }

        public override Task<ProgramResult> RunAsync(ProgramCall call)
        {
            Last = call;
            return Task.FromResult(new ProgramResult(Code, default, ""));
        }
    }
}
