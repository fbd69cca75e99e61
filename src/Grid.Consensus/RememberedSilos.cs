using System.Diagnostics;
using System.Net;
using Grid.Client.Hosting;
using Grid.Node.Files;
using Microsoft.Extensions.Logging;

namespace Grid.Consensus;

/// <summary>
/// Saves this silo's last known peers in the user's local application data directory, so that a silo without configured peers finds its
/// cluster again after a crash. This is only a hint: without it, the silo relies on the other silos to contact it.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed partial class RememberedSilos(RegisterSettings settings, ILogger logger)
{
    private const int SilosMax = 100;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private string? _written;
    private TimeSpan _retryAt;
    private bool _hasWarned;
    private bool _isFinal;

    /// <summary>The file path, or null if the user has no home directory or the silo's port is dynamic.</summary>
    public string? Place { get; init; } = FileOf(settings);

    /// <summary>Whether no other silos are configured.</summary>
    public bool IsNeeded { get; set; }

    /// <summary>Whether an earlier process at this address ran, and never had a peer.</summary>
    public bool WasAlone => IsNeeded && Place is not null && new FileInfo(Place) is { Exists: true, Length: 0 };

    /// <summary>Reads the saved peers.</summary>
    public IReadOnlyList<HostPort> Read()
    {
        if (!IsNeeded || !File.Exists(Place))
            return [];
        try
        {
            IEnumerable<string> lines = File.ReadLines(Place).Take(SilosMax);
            return [.. lines.Select(static line => HostPort.Parse(line, ConnectionText.SiloPort)).OfType<HostPort>()];
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogNotKept(LogLevel.Warning, Place, failure.Message);
            return [];
        }
    }

    /// <summary>Saves the peers if they have changed. A silo that is alone keeps its previous list.</summary>
    public void Write(IReadOnlyCollection<IPEndPoint> silos)
    {
        lock (_lock)
        {
            if (!_isFinal && Stopwatch.GetElapsedTime(0) >= _retryAt)
                Save(silos.Select(static silo => silo.ToString()));
        }
    }

    /// <summary>Saves the silos of the cluster that the next process must join. Later calls of <see cref="Write"/> have no effect.</summary>
    public void Keep(VoterHandshake winner)
    {
        lock (_lock)
        {
            _isFinal = true;
            Save((winner.Set?.Voters ?? []).Append(winner.Voter).Select(static voter => voter.Address));
        }
    }

    private void Save(IEnumerable<string> silos)
    {
        string text = string.Join('\n', silos.Except([settings.Address.ToString()]).Order(StringComparer.Ordinal));
        if (!IsNeeded || Place is null || text == _written)
            return;
        try
        {
            // Write atomically so that a full disk leaves the old list intact. A silo without a list bootstraps a new cluster.
            if (text.Length > 0 || !File.Exists(Place))
                AtomicFile.Write(Place, text);
            _written = text;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            bool isHarmful = text.Length > 0 && settings.Folder is null;
            LogNotKept(isHarmful && !_hasWarned ? LogLevel.Warning : LogLevel.Debug, Place, failure.Message);
            _hasWarned |= isHarmful;
            _retryAt = Stopwatch.GetElapsedTime(0) + RetryDelay;
        }
    }

    private static string? FileOf(RegisterSettings settings)
    {
        // A new account or a slim image has no such directory yet. It is created with the file.
        string folder = Environment.GetFolderPath(Environment.SpecialFolder.LocalApplicationData, Environment.SpecialFolderOption.DoNotVerify);
        if (folder.Length == 0 || settings.HasAnyPort)
            return null;
        string silo = $"silo-{settings.Address.Address}-{settings.Address.Port}".Replace(':', '.');
        return Path.Combine(folder, "grid", silo, Uri.EscapeDataString($"{settings.ClusterId} {settings.ServiceId}"));
    }

    [LoggerMessage(EventId = 2216,
        Message = "Failed to read or save the list of known silos in {File}: {Reason} After a restart, this silo may not find its cluster. "
            + "List the other silos in Clustering:Silos or ConnectionStrings:grid")]
    private partial void LogNotKept(LogLevel level, string file, string reason);
}
