using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Security;
using Grid.Following.Links;
using Grid.Following.Psync;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Following;

/// <summary>The entry to this project: the links by which a cluster follows other systems, on one silo. Thread-safe.</summary>
internal sealed class LinkFeature
{
    /// <summary>Operators filter by the names that start with this one.</summary>
    private const string LogCategory = "Grid.Silo.Following";

    /// <param name="host">The cluster.</param>
    /// <param name="shards">Sends the changes.</param>
    /// <param name="otherSources">The kinds of sources besides Redis. Each enumeration must return the same instances.</param>
    /// <param name="services">Provides the services of the client.</param>
    /// <param name="stopping">Ends all runs.</param>
    public LinkFeature(
        ILinkHost host, IShardCaller shards, IEnumerable<IFollowSource> otherSources, IServiceProvider services, CancellationToken stopping)
    {
        TimeProvider time = services.GetRequiredService<TimeProvider>();
        ILoggerFactory loggers = services.GetRequiredService<ILoggerFactory>();
        RedisSource redis = new(services, host, services.GetRequiredService<IOptions<GridSecurityOptions>>(), time);
        FollowSources sources = new(otherSources.Prepend(redis));
        Encryption = new LinkEncryption(host, time, loggers.CreateLogger($"{LogCategory}.LinkEncryption"));
        Links = new FollowLinks(host, Encryption, time);
        Setup = new FollowSetup(Links, sources, time);
        Restores = new RestoreLinks(Links, shards);
        ILogger runLogger = loggers.CreateLogger($"{LogCategory}.FollowRunners");
        Runners = new LinkRunners(Links, sources, shards, host.LocalSilo, time, runLogger, stopping);
    }

    public LinkEncryption Encryption { get; }

    public FollowLinks Links { get; }

    public FollowSetup Setup { get; }

    public RestoreLinks Restores { get; }

    public LinkRunners Runners { get; }

    /// <summary>Returns the lifetimes of the certificates that the links on this silo use.</summary>
    public CertificateLifetime[] ReadCertificates(string credentialsDirectory) =>
    [
        .. Links.All.Where(Links.RunsHere)
            .SelectMany(link => LinkCredentials.LifetimesOf(Encryption.DecryptLocally(link).Secrets, credentialsDirectory)),
    ];
}
