using System.Security.Cryptography;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Following.Links;
using Grid.Node.Settings;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Regions;

/// <summary>Connects to the cluster that a link names. Thread-safe.</summary>
internal sealed class RegionConnector(
    IGrainFactory grains,
    INodeSettings settings,
    IOptions<GridSecurityOptions> ownSecurity,
    TimeProvider time,
    ILogger<ClusterSecurity> logger)
{
    private static readonly TimeSpan ConnectTime = TimeSpan.FromSeconds(10);

    /// <summary>Returns this cluster.</summary>
    public RegionCluster Local() => new(grains, settings, time);

    /// <summary>Connects to a link's source. Failed attempts are repeated every second.</summary>
    /// <param name="link">The link.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <param name="timeout">Replaces the usual timeout.</param>
    /// <exception cref="FollowException">The URL or the certificates are invalid.</exception>
    public async Task<RegionCluster> ConnectAsync(FollowLink link, CancellationToken cancellation, TimeSpan? timeout = null)
    {
        RegionUrl url = RegionUrl.Parse(link.Source);
        Dictionary<string, string> secrets = LinkCredentials.Resolve(link.Secrets, ownSecurity.Value.CredentialsDirectory);
        RegionConnection connection = new(url, SecurityOf(url, secrets), time);
        try
        {
            await connection.OpenAsync(timeout ?? ConnectTime, cancellation);
            return new RegionCluster(connection.Grains, settings, time, connection);
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    /// <summary>The silo's own certificate and authorities stand in for those that the link lacks.</summary>
    private ClusterSecurity SecurityOf(RegionUrl url, Dictionary<string, string> secrets)
    {
        GridSecurityOptions own = ownSecurity.Value;
        string? certificate = secrets.GetValueOrDefault(FollowSecrets.Certificate), key = secrets.GetValueOrDefault(FollowSecrets.Key);
        string? authority = secrets.GetValueOrDefault(FollowSecrets.Authority);
        if (!url.IsEncrypted && (certificate ?? authority ?? url.ServerName) is not null)
            throw new FollowException($"Certificates and their name need an address that starts with {RegionUrl.Encrypted}://.");
        if (url.IsEncrypted && !own.HasCertificate && (certificate is null || authority is null))
            throw new FollowException("This cluster has no certificate for mutual TLS. Specify one, its key and the source's authority.");
        GridSecurityOptions options = new()
        {
            Certificate = url.IsEncrypted ? "the link's certificate" : "",
            Name = url.ServerName ?? (authority is null ? own.Name : ""),
            User = secrets.GetValueOrDefault(FollowSecrets.User, ""),
            UserPassword = secrets.GetValueOrDefault(FollowSecrets.Password, ""),
            AllowInsecure = own.AllowInsecure,
        };
        try
        {
            return new ClusterSecurity(Options.Create(options), logger)
            {
                FixedCertificates = url.IsEncrypted ? ClusterCertificates.FromText(certificate, key, authority, own) : null,
            };
        }
        catch (Exception invalid) when (invalid is CryptographicException or ArgumentException)
        {
            throw new FollowException($"The link's certificates must be PEM text with an unencrypted key: {invalid.Message}");
        }
    }
}
