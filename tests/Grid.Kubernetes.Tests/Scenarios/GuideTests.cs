using Xunit;

namespace Grid.Kubernetes.Tests.Scenarios;

public sealed class GuideTests
{
    [Fact]
    public void Every_procedure_in_the_guide_has_a_scenario()
    {
        string sources =
            string.Concat(Directory.GetFiles(Repository.PathOf("tests/Grid.Kubernetes.Tests/Scenarios")).Select(File.ReadAllText));
        Assert.NotEmpty(Guide.Sections);
        Assert.All(Guide.Sections, section => Assert.Contains($"Guide.Read(\"{section.Key}\", {section.Count()})", sources));
    }
}
