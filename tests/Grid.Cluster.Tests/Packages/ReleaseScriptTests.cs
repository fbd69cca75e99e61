using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Packages;

/// <summary>
/// Tests the steps and failures of <c>deploy/release</c>, with stand-ins for the programs that it runs. <see cref="PackagesTests"/> and
/// <see cref="Deploy.DockerfileTests"/> test real packages and the image's files.
/// </summary>
public sealed class ReleaseScriptTests : IDisposable
{
    /// <summary>Logs the call, fails if it starts with $FAILING, and otherwise creates the output that its options name.</summary>
    private const string StandIn = """
        #!/bin/sh
        call="${0##*/} $1"
        echo "${0##*/} $*" >&2
        [ "$call" != "$FAILING" ] || exit 1
        [ "$call" != "zip -qr" ] || exec touch "$2"
        while [ $# -gt 0 ] && [ "$1" != -o ] && [ "$1" != --tool-path ]; do shift; done
        case "$call" in
            "git status") printf %s "$CHANGES" ;;
            "dotnet msbuild") echo 1.2.3 ;;
            "dotnet pack") mkdir -p "$2" ;;
            "dotnet tool") mkdir "$2" && ln -s "$0" "$2/grid" ;;
            "dotnet publish") mkdir "$2" && echo '"sha512": "sha512-Zm9v",' >"$2/grid.deps.json" ;;
            "docker save") touch "$2" ;;
        esac
        """;

    private static readonly string[] Archives =
    [
        "grid-1.2.3-linux-arm64.tar.gz", "grid-1.2.3-linux-x64.tar.gz", "grid-1.2.3-osx-arm64.tar.gz", "grid-1.2.3-osx-x64.tar.gz",
        "grid-1.2.3-win-arm64.zip", "grid-1.2.3-win-x64.zip",
    ];

    private readonly TemporaryDirectory _clone = new();

    public void Dispose() => _clone.Dispose();

    [Fact]
    public async Task A_release_replaces_the_previous_one_with_precompiled_packages_and_the_image()
    {
        string log = await RunAsync(exitCode: 0);

        AssertRelease([.. Archives, "grid-1.2.3.tar", "packages"]);
        Assert.Contains("-p:GridRelease=true -p:PrecompileTool=true", log, StringComparison.Ordinal);
        Assert.Contains("docker build -f deploy/docker/Dockerfile -t grid:1.2.3 .", log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_release_without_the_image_needs_no_Docker()
    {
        Assert.DoesNotContain("docker", await RunAsync(exitCode: 0, option: "--no-image"), StringComparison.Ordinal);
        AssertRelease([.. Archives, "packages"]);
    }

    [Fact]
    public async Task An_archive_must_have_the_locked_packages()
    {
        Assert.Contains("not in the lock file", await RunAsync(exitCode: 1, locked: "YmFy"), StringComparison.Ordinal);
        AssertRelease("previous");
    }

    [Theory]
    [InlineData("dotnet pack")]
    [InlineData("dotnet tool")]
    [InlineData("grid config")]
    [InlineData("dotnet publish")]
    [InlineData("zip -qr")]
    [InlineData("docker build")]
    [InlineData("docker run")]
    [InlineData("docker save")]
    public async Task A_failed_step_keeps_the_previous_release(string step)
    {
        string log = await RunAsync(exitCode: 1, failing: step);

        Assert.StartsWith(step, log.TrimEnd().Split('\n')[^1], StringComparison.Ordinal);
        AssertRelease("previous");
    }

    [Theory]
    [InlineData(2, "--image", "", "", "Usage:")]
    [InlineData(1, "", "docker info", "", "pass --no-image")]
    [InlineData(1, "", "git status", "", "in a Git clone")]
    [InlineData(1, "", "", " M README.md", "uncommitted changes")]
    public async Task A_problem_is_reported_before_the_build(int exitCode, string option, string failing, string changes, string message)
    {
        string log = await RunAsync(exitCode, option, failing, changes);

        Assert.Contains(message, log, StringComparison.Ordinal);
        Assert.DoesNotContain("dotnet", log, StringComparison.Ordinal);
    }

    private void AssertRelease(params string[] entries)
    {
        string release = Assert.Single(Directory.GetFileSystemEntries(_clone.Sub("artifacts")));
        Assert.Equal(entries, Directory.GetFileSystemEntries(release).Select(Path.GetFileName).Order());
    }

    /// <summary>Runs the script in a clone that has a previous release, and returns the calls and errors.</summary>
    private async Task<string> RunAsync(int exitCode, string option = "", string failing = "", string changes = "", string locked = "Zm9v")
    {
        _clone.Sub("artifacts/release/previous");
        File.WriteAllText(Path.Combine(_clone.Sub("src/Grid.Server"), "packages.lock.json"), locked);
        File.WriteAllText(Path.Combine(_clone.Sub("src"), "LICENSE.txt"), "");
        File.Copy(Path.Combine(ConfigurationPagesTests.Root(), "deploy", "release"), Path.Combine(_clone.Sub("deploy"), "release"));

        // The shell writes the stand-ins. If this process did, another test's child could inherit the open files and block their execution.
        string command = $"""
            printf %s "$STAND_IN" | tee git zip dotnet >docker
            chmod +x git zip dotnet docker
            PATH=$PWD:$PATH bash ../deploy/release {option}
            """;
        Dictionary<string, string> environment = new() { ["STAND_IN"] = StandIn, ["FAILING"] = failing, ["CHANGES"] = changes };
        await using ChildProcess script = ChildProcess.Start("sh", ["-ec", command], _clone.Sub("bin"), environment);
        int actual = await script.ExitAsync(TimeSpan.FromMinutes(2));
        Assert.True(actual == exitCode, $"The script ended with {actual}:\n{script.Errors}");
        return script.Errors;
    }
}
