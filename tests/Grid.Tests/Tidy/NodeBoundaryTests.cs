using System.Reflection;
using System.Xml.Linq;
using Grid.Node.Primaries;
using Grid.Silo;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>Checks that the node can be hosted without Orleans, and that its move out of the silo's assembly breaks no program.</summary>
public sealed class NodeBoundaryTests
{
    private static readonly Assembly NodeAssembly = typeof(ShardHost).Assembly;

    [Fact]
    public void The_node_references_no_Orleans_package_even_transitively()
    {
        string[] packages = [.. PackagesOf("Grid.Node")];
        Assert.Contains("Microsoft.AspNetCore.Connections.Abstractions", packages);
        Assert.DoesNotContain(packages, static package => package.Contains("Orleans", StringComparison.Ordinal));
        Assert.Contains("Microsoft.Orleans.Server", PackagesOf("Grid.Silo"));
    }

    [Fact]
    public void The_silo_forwards_every_public_type_of_the_node() =>
        Assert.Equivalent(NodeAssembly.GetExportedTypes().Select(NameOf), typeof(GridOptions).Assembly.GetForwardedTypes()
            .Where(static type => type.Assembly == NodeAssembly).Select(NameOf), strict: true);

    private static string? NameOf(Type type) => type.FullName;

    private static IEnumerable<string> PackagesOf(string project)
    {
        XDocument file = XDocument.Load(Path.Combine(Page.Root, "src", project, $"{project}.csproj"));
        return Included("PackageReference").Concat(Included("ProjectReference").SelectMany(
            static path => PackagesOf(Path.GetFileNameWithoutExtension(path))));

        IEnumerable<string> Included(string kind) => file.Descendants(kind).Select(static item => item.Attribute("Include")!.Value);
    }
}
