using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>The Debian packages that <c>tests/install-tools</c> unpacks into artifacts.</summary>
internal static class UnpackedPackages
{
    /// <summary>Returns their root directory. If it is missing, the test ends as it does for a missing tool.</summary>
    public static string Need(string name)
    {
        string root = Path.Combine(ConfigurationPagesTests.Root(), "artifacts", name);
        bool exists = File.Exists(Path.Combine(root, ".packages"));
        string missing = $"This test needs {root}. Run 'bash tests/install-tools', with GRID_FULL_RUN=1 for the extended suite.";
        Assert.True(exists || Environment.GetEnvironmentVariable("GRID_TOOLS") != "required", missing);
        Assert.SkipUnless(exists, missing);
        return root;
    }
}
