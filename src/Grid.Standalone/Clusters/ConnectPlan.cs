using System.Net;
using Grid.Client;
using Grid.Server.Configuration;
using Grid.Server.Stores;

namespace Grid.Server.Clusters;

/// <summary>The resolved settings for connecting to a cluster.</summary>
internal sealed record ConnectPlan
{
    public required string ClusterId { get; init; }

    public required string ServiceId { get; init; }

    /// <summary>The only installation to connect to, or empty for any.</summary>
    public string Installation { get; init; } = "";

    /// <summary>The gateways to connect to. If empty, they are read from the membership store.</summary>
    public required IReadOnlyList<IPEndPoint> Gateways { get; init; }

    /// <summary>The provider of the membership store.</summary>
    public ClusteringProvider Provider { get; init; }

    /// <summary>The connection string of the membership store. Unused with the Development provider.</summary>
    public required string StoreConnection { get; init; }

    /// <summary>The client's certificate, credentials and trusted authorities.</summary>
    public GridSecurityOptions Security { get; init; } = new();

    public required TimeSpan Timeout { get; init; }

    public required bool Verbose { get; init; }

    /// <summary>The next step for the user if no silo responds.</summary>
    public string Advice { get; init; } = "Start one with 'grid serve', or specify a running one with --gateway HOST:PORT.";

    /// <summary>Receives the notice that no silo has responded yet.</summary>
    public Action<string> Note { get; init; } = static _ => { };

    /// <summary>A description of the connection target, for messages.</summary>
    public string Target => Gateways.Count > 0 ? string.Join(", ", Gateways) : $"the gateways that {Store} lists for cluster '{ClusterId}'";

    private string Store => Provider == ClusteringProvider.PostgreSql ? $"PostgreSQL ({PostgreSqlStore.Server(StoreConnection)})" : $"Redis ({RedisStore.Servers(StoreConnection)})";

    public static ConnectPlan Make(ServerSettings settings, IReadOnlyCollection<string> gateways, TimeSpan timeout, bool verbose)
    {
        List<IPEndPoint> endpoints = [];
        foreach (string gateway in gateways)
            endpoints.AddRange(Endpoints.ParseAll(gateway) is { Length: > 0 } found ? found : throw new CommandException(ExitCode.Usage,
                $"--gateway {gateway}: expected HOST:PORT of a silo's client port, for example 127.0.0.1:30000. HOST must be an IP address " +
                $"or a resolvable name."));
        if (endpoints.Count == 0 && settings.Gateways.Count > 0)
        {
            // The name of a stopped silo may not resolve.
            endpoints.AddRange(settings.Gateways.SelectMany(static gateway => Endpoints.ParseAll(gateway.ToString())));
            if (endpoints.Count == 0)
                throw new CommandException(ExitCode.Unreachable, $"none of the gateways {string.Join(", ", settings.Gateways)} can be resolved.");
        }

        if (endpoints.Count == 0 && settings.Clustering.Provider is not (ClusteringProvider.Redis or ClusteringProvider.PostgreSql))
            endpoints.Add(new IPEndPoint(settings.Address, settings.Silo.GatewayPort));
        return new ConnectPlan
        {
            ClusterId = settings.Silo.ClusterId,
            ServiceId = settings.Silo.ServiceId,
            Installation = settings.Grid.Installation,
            Gateways = endpoints,
            Provider = settings.Clustering.Provider,
            StoreConnection = settings.Clustering.ConnectionString,
            Security = settings.Security,
            Timeout = timeout,
            Verbose = verbose,
        };
    }
}
