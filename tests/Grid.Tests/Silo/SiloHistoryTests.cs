using System.Net;
using Grid.Server.Configuration;
using Grid.Server.Serving;
using Grid.Silo;
using Grid.Silo.Metadata;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which folders without metadata a server resumes from without an operator.</summary>
public sealed class SiloHistoryTests : IDisposable
{
    private const int Port = 1;

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-history-");

    private SiloHistory History => new(new GridOptions { DataDirectory = _home.FullName }, new IPEndPoint(IPAddress.Loopback, Port));

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [InlineData("start bootstrap", true, false)]
    [InlineData("start bootstrap start", true, false)]
    [InlineData("start bootstrap peer", false, false)]
    [InlineData("start peer start bootstrap", false, false)]
    [InlineData("start bootstrap peer start", false, false)]
    [InlineData("start bootstrap sibling", false, false)]

    // Versions before 0.8.0 record neither a start nor a peer.
    [InlineData("bootstrap", true, true)]
    [InlineData("bootstrap start", true, true)]
    [InlineData("bootstrap start peer", false, false)]
    [InlineData("bootstrap sibling", false, false)]
    public async Task A_silo_resumes_unless_its_cluster_is_known_to_have_had_another(string events, bool resumes, bool warns)
    {
        foreach (string happened in events.Split(' '))
        {
            Action record = happened switch
            {
                "start" => History.RecordStart,
                "peer" => History.RecordPeer,
                "bootstrap" => () => AddCopies(Port),
                _ => () => AddCopies(Port + 1),
            };
            record();
        }

        string file = Path.Combine(_home.FullName, "silo.json");
        await File.WriteAllTextAsync(file, "{}", TestContext.Current.CancellationToken);
        string[] overrides = [$"Silo:SiloPort={Port}", $"Grid:DataDirectory={_home.FullName}"];
        ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(file, Overrides.Parse(overrides, [])));
        await new DefaultClustering(settings).ResolveAsync();

        Assert.Equal(resumes, settings.ResumesWithoutMetadata);
        Assert.Equal(warns, settings.Warnings.Any(static warning => warning.Contains("newer writes", StringComparison.Ordinal)));
        Assert.Equal(resumes && !warns, History.Read() == PeerHistory.AlwaysAlone);
    }

    private void AddCopies(int port) => File.WriteAllText(
        Path.Combine(_home.CreateSubdirectory($"silo-{port}/copies").Parent!.FullName, "cluster"), "grid-cluster 1 abc 64\n");
}
