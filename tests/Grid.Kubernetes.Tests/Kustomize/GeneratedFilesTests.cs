using Grid.Kubernetes.Tests.Chart;
using Grid.Testing;
using Xunit;

namespace Grid.Kubernetes.Tests.Kustomize;

/// <summary>Compares Kustomize's files with the generator's output. Under <c>tests/generate-kustomize</c>, it writes them first.</summary>
public sealed class GeneratedFilesTests
{
    [Fact]
    public async Task The_files_are_generated_from_the_chart()
    {
        Manifests plain = await ChartVariant.OfBaseAsync();
        KustomizeFolder[] folders = [.. await Overlays.GenerateAsync(plain), .. await new Components(plain).GenerateAsync()];
        Dictionary<string, string> files = folders.SelectMany(static folder => folder.Files).ToDictionary();
        KustomizeChecksums checksums = new(Repository.PathOf(""));

        string[] others = [.. checksums.GeneratedFiles.Except(files.Keys)];
        Assert.True(others.Length == 0, $"These files are not generated. Move or delete them: {string.Join(", ", others)}");
        if (Environment.GetEnvironmentVariable("GRID_WRITE_KUSTOMIZE") == "1")
            Write(files, checksums);

        Assert.All(files, static file => Assert.Equal(file.Value, File.ReadAllText(Repository.PathOf(file.Key))));
    }

    private static void Write(Dictionary<string, string> files, KustomizeChecksums checksums)
    {
        foreach ((string name, string text) in files)
        {
            string path = Repository.PathOf(name);
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, text);
        }

        checksums.Record();
    }
}
