using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Security;
using Grid.Security.OrleansInternals;

namespace Grid.Silo.Resources;

/// <summary>Reads this silo's certificates, connections and ports for its metrics, its warnings and its readiness.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SiloResources(
    ClusterSecurity security,
    Callers callers,
    OrleansCheck orleans,
    IFeatureResources features,
    CopyHost copies,
    GridSettings settings,
    ILocalSiloDetails silo,
    TimeProvider time)
{
    private static readonly TimeSpan FileReadPeriod = TimeSpan.FromSeconds(5);

    private volatile FileReading? _files;

    /// <summary>The time from which peers reject this silo's certificate, or null if it has none.</summary>
    public DateTimeOffset? CertificateExpiresAt => security.Lifetimes.Min(static lifetime => (DateTimeOffset?)lifetime.Until);

    public IEnumerable<UsedCertificate> Certificates =>
    [
        .. security.Lifetimes.Distinct().Select(static (lifetime, index) =>
            new UsedCertificate(index == 0 ? UsedCertificate.SiloRole : UsedCertificate.AuthorityRole, lifetime)),
        .. security.OverdueClients.Select(static lifetime => new UsedCertificate(UsedCertificate.ClientRole, lifetime)),
        .. ReadFiles().LinkCertificates.Select(static lifetime => new UsedCertificate(UsedCertificate.LinkRole, lifetime)),
    ];

    public IEnumerable<Capacity> GetCapacities()
    {
        GridOptions options = settings.Current;
        yield return ReadFiles().Descriptors;
        yield return Capacity.OfEpochs(copies.All.Max(static hosted => hosted.Primary?.Epoch) ?? 0);
        if (options.RespPort != 0)
            yield return new Capacity(Resource.RespConnections, features.RespConnections, options.MaxRespConnections);
        if (options.ClientConnectionsMax > 0)
            yield return new Capacity(Resource.ClientConnections, callers.CountOfBusiestClient(), options.ClientConnectionsMax);
    }

    /// <summary>Returns the reasons why a port of a silo that has joined accepts no clients.</summary>
    public IEnumerable<string> GetPortObstacles()
    {
        if (!callers.Known.IsCompleted)
            yield return "the client ports are waiting for the cluster's users";
        if (callers.Users.HasUsers && orleans.UsersObstacle is { } obstacle)
            yield return obstacle;
        if (security.Connects && CertificateExpiresAt is { } expiry && expiry < time.GetUtcNow())
            yield return $"no port can accept TLS connections, because the silo's certificate or its authority expired at {expiry:u}";
        if (features.RespObstacle is { } resp)
            yield return resp;
    }

    public ResourceWarning[] GetWarnings(DiskStatus? disk)
    {
        List<Capacity> capacities = [.. GetCapacities()];
        if (disk is { UsedBytes: { } used, FreeBytes: { } free })
            capacities.Add(new Capacity(Resource.Disk, used, used + free));
        return
        [
            .. ResourceRules.Check(silo.Name, Certificates, time.GetUtcNow().UtcDateTime),
            .. ResourceRules.Check($"Silo {silo.Name}", capacities),
            .. CheckRespLogin(),
        ];
    }

    private IEnumerable<ResourceWarning> CheckRespLogin()
    {
        bool allowsPasswordAlone = security.IsOn && settings.Current is { RespPort: not 0, RespRequireClientCertificate: false };
        if (allowsPasswordAlone && callers.Known.IsCompleted && !callers.Users.HasUsers)
        {
            yield return new ResourceWarning(
                "security.resp",
                IsError: true,
                "Grid:RespRequireClientCertificate is false, but the cluster has no users. Redis clients without a certificate are refused.",
                "Add users with 'grid user add', or remove the setting.");
        }
    }

    /// <summary>Limits the file system calls, because the admin page requests the status every second.</summary>
    private FileReading ReadFiles()
    {
        if (_files is { } recent && time.GetElapsedTime(recent.Timestamp) < FileReadPeriod)
            return recent;
        Capacity descriptors = new(Resource.Descriptors, ProcessFacts.DescriptorsOpen(), ProcessFacts.DescriptorsMax());
        return _files = new FileReading(time.GetTimestamp(), descriptors, features.ReadLinkCertificates());
    }

    private sealed record FileReading(long Timestamp, Capacity Descriptors, CertificateLifetime[] LinkCertificates);
}
