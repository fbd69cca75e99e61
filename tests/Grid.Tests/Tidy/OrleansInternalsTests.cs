using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>Checks that only the <c>OrleansInternals</c> folders name what a new version of Orleans may change.</summary>
public sealed class OrleansInternalsTests
{
    private static readonly string Sources = Path.Combine(Page.Root, "src");

    /// <summary>The text of each source file, with its folder relative to <c>src</c>.</summary>
    private static readonly (string Folder, string Text)[] Files =
    [
        .. from file in Directory.EnumerateFiles(Sources, "*.cs", SearchOption.AllDirectories)
           let folder = Path.GetRelativePath(Sources, Path.GetDirectoryName(file)!).Replace('\\', '/')
           where folder.Split('/') is not [_, "bin" or "obj", ..]
           select (folder, File.ReadAllText(file)),
    ];

    [Theory]
    [InlineData("ClientConnectionOptions", "Client")]
    [InlineData("SiloConnectionOptions", "Security")]
    [InlineData("SocketConnectionOptions", "Security")]
    [InlineData("GetKeyedServices<IConnectionFactory>", "Client", "Security")]
    [InlineData("\"hosted-", "DurableStreams", "Security")]
    [InlineData("\"sys.svc.", "Security")]
    [InlineData("\"diag.asm", "Security")]
    [InlineData("ActivityPropagationGrainCallFilter", "DurableStreams", "Security")]
    [InlineData("\"Unexpected \"", "Security")]
    [InlineData("Unexpected cluster id", "Security")]
    [InlineData("not active on this silo", "Security")]
    [InlineData("Response did not arrive", "DurableStreams")]
    [InlineData("nameof(IGrainBase.OnActivateAsync)", "DurableStreams")]
    public void Only_the_adapter_contains(string text, params string[] projects) => Assert.Equal(
        projects.Select(static project => $"Grid.{project}/OrleansInternals"),
        Files.Where(file => file.Text.Contains(text, StringComparison.Ordinal))
            .Select(static file => file.Folder)
            .Distinct()
            .Order(StringComparer.Ordinal));
}
