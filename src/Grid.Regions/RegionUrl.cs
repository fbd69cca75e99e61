using System.Web;
using Grid.Client.Hosting;
using Grid.Following.Links;

namespace Grid.Regions;

/// <summary>The address of another cluster: <c>grid[s]://HOST[:PORT][/CLUSTER][?name=NAME]</c>.</summary>
/// <param name="Gateway">A silo's gateway, or a load balancer in front of several.</param>
/// <param name="ClusterId">The cluster's ID.</param>
/// <param name="IsEncrypted">Whether to use mutual TLS.</param>
/// <param name="ServerName">The DNS name that the silos' certificates must have, or null.</param>
internal sealed record RegionUrl(HostPort Gateway, string ClusterId, bool IsEncrypted, string? ServerName)
{
    public const string Plain = "grid";
    public const string Encrypted = "grids";

    /// <exception cref="FollowException">The text is not such a URL. The message does not quote it, because it may have a password.</exception>
    public static RegionUrl Parse(string text)
    {
        if (!Uri.TryCreate(text, UriKind.Absolute, out Uri? url)
            || url is not { Scheme: Plain or Encrypted, UserInfo: "", Fragment: "", Host.Length: > 0, Segments.Length: <= 2, Port: not 0 }
            || HttpUtility.ParseQueryString(url.Query) is not { AllKeys: [] or ["name"] } query)
        {
            throw new FollowException("The address of a Grid must be grids://HOST[:PORT][/CLUSTER][?name=NAME], or grid://... without TLS.");
        }

        string cluster = Uri.UnescapeDataString(url.AbsolutePath.Trim('/'));
        return new RegionUrl(
            new HostPort(url.IdnHost, url.Port < 0 ? ConnectionText.GatewayPort : url.Port),
            cluster.Length == 0 ? ConnectionText.DefaultId : cluster,
            url.Scheme == Encrypted,
            query["name"]);
    }
}
