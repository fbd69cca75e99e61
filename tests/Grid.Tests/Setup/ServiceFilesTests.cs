using Grid.Server.Installation;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests the files that describe a cluster to Docker Compose and systemd.</summary>
public sealed class ServiceFilesTests : IDisposable
{
    private const string ProjectKey = "name: ";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-services-");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void Two_clusters_in_directories_of_the_same_name_are_different_projects()
    {
        string shop = Init("shop");
        string? project = ProjectOf(shop);

        Assert.Matches("^[a-z][-a-z0-9]*$", project);
        Assert.NotEqual(project, ProjectOf(Init("billing")));
        ClusterDirectory.Read(shop).WithProgram("grid:next").Save();
        Assert.Equal(project, ProjectOf(shop));
    }

    [Fact]
    public void A_cluster_of_version_0_8_keeps_the_project_of_its_directory()
    {
        string root = Init("shop");
        string manifest = Path.Combine(root, ClusterManifest.FileName);
        File.WriteAllText(manifest, """{ "Runner": "Compose", "Program": "grid:0.8.0", "FirstHttpPort": 8080 }""");

        ClusterDirectory.Read(root).WithProgram("grid:next").Save();

        Assert.Null(ProjectOf(root));
    }

    [Fact]
    public void Temporary_files_are_on_a_disk()
    {
        ClusterDirectory cluster = ClusterDirectory.Read(Init("shop")).With(new PlannedBackup("s3://bucket/grid", 9464));
        string compose = ServiceFiles.Compose(cluster);

        Assert.DoesNotContain("tmpfs", compose, StringComparison.Ordinal);
        Assert.Equal(compose.AsSpan().Count("<<: *container"), compose.AsSpan().Count("volumes: [/tmp, "));
        Assert.Contains("\nEnvironment=TMPDIR=/var/tmp", ServiceFiles.SystemdUnit, StringComparison.Ordinal);
    }

    private static string? ProjectOf(string root) => File.ReadLines(Path.Combine(root, "compose.yaml"))
        .SingleOrDefault(static line => line.StartsWith(ProjectKey, StringComparison.Ordinal))?[ProjectKey.Length..];

    private string Init(string parent)
    {
        ClusterPlan plan = ClusterPlan.Create(["a b c"], SiloRunner.Compose, new ClusterPorts(11111, 30000, 8080), static _ => null);
        return ClusterFiles.Write(plan, Path.Combine(_home.FullName, parent, ClusterFiles.DefaultName));
    }
}
