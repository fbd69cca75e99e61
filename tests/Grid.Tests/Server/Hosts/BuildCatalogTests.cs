using System.Formats.Tar;
using System.IO.Compression;
using Grid.Server;
using Grid.Server.Installation.Programs;
using Xunit;

namespace Grid.Tests.Server.Hosts;

/// <summary>Tests which build of <c>grid</c> a host gets.</summary>
public sealed class BuildCatalogTests : IDisposable
{
    private const string ArchiveName = "grid-1.2.3-linux-arm64.tar.gz";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-builds-");

    private string Program => _home.CreateSubdirectory("tool").FullName;

    private string Cluster => _home.CreateSubdirectory("cluster").FullName;

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [InlineData("", "aarch64\ndotnet")]
    [InlineData("/any", "ppc64le\ndotnet")]
    [InlineData("/linux-x64", "x86_64\ndotnet")]
    [InlineData("/linux-x64", "x86_64")]
    public void A_host_gets_the_tool_if_it_can_run_it(string platform, string probe) => Assert.Equal(Program, Select(platform, probe).Origin);

    [Theory]
    [InlineData("/linux-x64", "aarch64\ndotnet", "is built for linux-x64")]
    [InlineData("/osx-arm64", "aarch64\ndotnet", "is built for osx-arm64")]
    [InlineData("", "aarch64", "lacks the ASP.NET Core runtime")]
    public void Another_host_needs_its_release_archive(string platform, string probe, string reason)
    {
        string refusal = Assert.Throws<CommandException>(() => Select(platform, probe)).Message;
        Assert.Contains(reason, refusal);
        Assert.Contains(ArchiveName, refusal);

        foreach (string archive in (string[])[Path.Combine(Cluster, ArchiveName), Path.Combine(_home.FullName, ArchiveName)])
        {
            File.WriteAllBytes(archive, Archive("/linux-arm64", "1.2.3"));
            Assert.Equal(archive, Select(platform, probe).Origin);
        }
    }

    [Fact]
    public void An_added_host_never_gets_another_version_than_the_running_one()
    {
        ProgramBuild running = ProgramBuild.FromArchive("host1", Archive("/linux-x64", "1.0.0"));

        Assert.Same(running, Select("", "x86_64", running));
        Assert.Contains("grid-1.0.0-linux-arm64", Assert.Throws<CommandException>(() => Select("", "aarch64\ndotnet", running)).Message);
    }

    [Fact]
    public void A_cluster_in_the_tools_directory_is_not_copied()
    {
        foreach (string file in (string[])["grid-cluster/admin/password", "shop.key", "procedures/shop.dll"])
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(Program, file))!);
            File.WriteAllText(Path.Combine(Program, file), "");
        }

        using TarReader archive = new(new GZipStream(new MemoryStream(Select("", "x86_64").Archive), CompressionMode.Decompress));
        Assert.Equal("grid/grid.deps.json", archive.GetNextEntry()?.Name);
        Assert.Equal("grid/procedures/shop.dll", archive.GetNextEntry()?.Name);
        Assert.Null(archive.GetNextEntry());
    }

    [Fact]
    public void A_wrong_program_is_a_usage_error()
    {
        Assert.Equal(ExitCode.Usage, Assert.Throws<CommandException>(() => ProgramBuild.Open(Cluster)).ExitCode);
        Assert.Equal(ExitCode.Usage, Assert.Throws<CommandException>(() => ProgramBuild.FromArchive("a.zip", [.. "PK text"u8])).ExitCode);
    }

    private static string Dependencies(string platform, string version, string library) => $$"""
        {
          "runtimeTarget": { "name": ".NETCoreApp,Version=v10.0{{platform}}" },
          "libraries": { "grid/{{version}}": { }, "{{library}}/10.0.0": { } }
        }
        """;

    private static byte[] Archive(string platform, string version) =>
        TarArchive.OfTexts(("grid/grid.deps.json", Dependencies(platform, version, "runtimepack.Microsoft.NETCore.App.Runtime")));

    private ProgramBuild Select(string platform, string probe, ProgramBuild? running = null)
    {
        File.WriteAllText(Path.Combine(Program, "grid.deps.json"), Dependencies(platform, "1.2.3", "Npgsql"));
        return new BuildCatalog(Cluster, "linux-x64").Select(HostFacts.Parse("host", probe), Program, running);
    }
}
