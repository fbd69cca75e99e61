using System.Xml.Linq;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>Checks that the node can be hosted without Orleans.</summary>
public sealed class NodeBoundaryTests
{
    [Fact]
    public void The_node_references_no_Orleans_package_even_transitively()
    {
        string[] packages = [.. PackagesOf("Grid.Node")];
        Assert.Contains("Microsoft.AspNetCore.Connections.Abstractions", packages);
        Assert.DoesNotContain(packages, static package => package.Contains("Orleans", StringComparison.Ordinal));
        Assert.Contains("Microsoft.Orleans.Server", PackagesOf("Grid.Silo"));
    }

    private static IEnumerable<string> PackagesOf(string project)
    {
        XDocument file = XDocument.Load(Path.Combine(Page.Root, "src", project, $"{project}.csproj"));
        return Included("PackageReference").Concat(Included("ProjectReference").SelectMany(
            static path => PackagesOf(Path.GetFileNameWithoutExtension(path))));

        IEnumerable<string> Included(string kind) => file.Descendants(kind).Select(static item => item.Attribute("Include")!.Value);
    }
}
