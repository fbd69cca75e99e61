using System.Globalization;
using System.Net;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Consensus;
using Grid.Server.Configuration;
using Grid.Server.Terminals;
using Grid.Silo.Hosting;
using Grid.Silo.Metadata;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Grid.Server.Serving;

/// <summary>Completes the clustering settings of a silo whose configuration omits <c>Clustering:Provider</c>.</summary>
/// <remarks>
/// Such a silo behaves like one with the shipped <c>silo.json</c>: it uses <c>Embedded</c>, and silos that share the file form one cluster.
/// It also joins a first silo that uses <c>Development</c>, and opens a data directory that such a cluster wrote.
/// </remarks>
internal sealed class DefaultClustering(ServerSettings settings)
{
    private const string SiloPortKey = $"{SiloSection.Section}:{nameof(SiloSettings.SiloPort)}";
    private const string SilosKey = $"{ClusteringSettings.Section}:{nameof(ClusteringSettings.Silos)}";

    private static readonly string[] ClusterKeys =
        [$"{SiloSection.Section}:{nameof(SiloSettings.ClusterId)}", $"{SiloSection.Section}:{nameof(SiloSettings.ServiceId)}"];

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(200);

    private readonly IPEndPoint _own = new(settings.Address, settings.Silo.SiloPort);

    /// <summary>How long to wait for the default seed silo, which may be starting at the same time.</summary>
    internal TimeSpan SeedTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>Updates the settings. Call this before the host is built.</summary>
    public async Task ResolveAsync()
    {
        if (!settings.Configuration.Omits(ServerSettings.ProviderKey) || !settings.Configuration.Omits(SilosKey))
            return;
        if (!settings.IsFirst)
            await FollowFirstSiloAsync();
        else if (HasCopiesWithoutMetadata())
            ResumeIfAlone();
        else if (DefaultSeed() is { } seed)
            await JoinIfRunningAsync(seed);
    }

    /// <summary>A folder that a version before 0.8.0 wrote has no history, and resumes with a warning.</summary>
    private void ResumeIfAlone()
    {
        PeerHistory history = new SiloHistory(settings.Grid, _own).Read();
        settings.ResumesWithoutMetadata = history != PeerHistory.HadPeers;
        if (history == PeerHistory.Unknown)
        {
            settings.Warnings.Add("The data directory has no cluster metadata, and does not record whether the cluster had other silos. " +
                "This silo continues with its own copies. If other silos had data directories, theirs may have newer writes.");
        }
    }

    /// <summary>Returns the silo that the file describes, if this one is the same cluster's silo on another port.</summary>
    private IPEndPoint? DefaultSeed()
    {
        ServerConfiguration configuration = settings.Configuration;
        if (settings.Clustering.FirstSilo.Length > 0 || ClusterKeys.Any(configuration.Overrides))
            return null;
        int port = ushort.TryParse(configuration.ValueInFile(SiloPortKey), CultureInfo.InvariantCulture, out ushort inFile)
            ? inFile
            : new SiloSettings().SiloPort;
        return port == _own.Port ? null : new IPEndPoint(_own.Address, port);
    }

    /// <summary>A silo that is meant to run alone on its port must still start, so a missing seed is not an error.</summary>
    private async Task JoinIfRunningAsync(IPEndPoint seed)
    {
        if (!await PortProbe.WaitUntilListeningAsync(seed, SeedTimeout))
        {
            settings.Warnings.Add($"Clustering:Silos is not set and no silo is running at {seed}, so this silo continues without it. " +
                $"Pass --join {seed} to always wait for that silo, or --join {_own} to start without waiting.");
            return;
        }

        settings.Host.Seeds = [new HostPort(seed.Address.ToString(), seed.Port)];
    }

    /// <summary>Joins a running cluster that uses <c>Development</c>. Two probes rule out a silo that is just stopping.</summary>
    private async Task FollowFirstSiloAsync()
    {
        if (!await RejectsVotersAsync(settings.FirstSilo))
            return;
        await Task.Delay(ProbeInterval);
        if (!await RejectsVotersAsync(settings.FirstSilo))
            return;
        settings.Clustering.Provider = ClusteringProvider.Development;
        Terminal.Note($"the first silo, {settings.FirstSilo}, does not use Embedded clustering, so this silo joins it with Development.");
    }

    /// <summary>Returns whether a silo accepts connections, but closes those of the embedded metadata store.</summary>
    private async Task<bool> RejectsVotersAsync(IPEndPoint silo)
    {
        ClusterSecurity security = new(Options.Create(settings.Security), NullLogger<ClusterSecurity>.Instance);
        using VoterLink link = new(new HostPort(silo.Address.ToString(), silo.Port)) { Connector = VoterConnector.ForCommand(security) };
        using CancellationTokenSource timeout = new(ProbeTimeout);
        try
        {
            await link.CallAsync(VoterFrameKind.Heartbeat, static _ => { }, timeout.Token);
            return false;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
        catch (IOException)
        {
            return await PortProbe.IsListeningAsync(silo);
        }
    }

    private bool HasCopiesWithoutMetadata() =>
        Directory.Exists(settings.Grid.FolderOf(_own, "copies")) && !Directory.Exists(settings.Grid.FolderOf(_own, "records"));
}
