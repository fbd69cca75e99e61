using System.Net;
using Grid.Admin.Data;
using Grid.Client.Security;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Grid.Admin;

/// <summary>Audits the page's destructive actions. The grains and shards that run them know only that a silo has called.</summary>
internal sealed class AdminAudit(ActionAccess access, Func<IAuditLog> log)
{
    private const string TokenUser = "(admin token)";

    /// <summary>Records an authorized request with its user and address, if it is destructive.</summary>
    public void Record(HttpContext context, object request)
    {
        // The request's own path can differ from the route in case and by a trailing slash.
        string route = ((RouteEndpoint)context.GetEndpoint()!).RoutePattern.RawText!;
        if (Describe(route[(route.LastIndexOf('/') + 1)..], request) is not { } what)
            return;
        string user = access == ActionAccess.Token ? TokenUser : context.User.Identity?.Name ?? "";
        IPEndPoint? from = context.Connection.RemoteIpAddress is { } address ? new(address, context.Connection.RemotePort) : null;
        log().Destroys(user, from, $"{what} through the admin page");
    }

    private static string? Describe(string action, object request) => (action, request) switch
    {
        ("drain", DrainRequest { Draining: true } drain) => $"drain silo {drain.Silo}",
        ("accept-loss", LossRequest loss) => $"accept the loss of shard {loss.Shard}",
        ("accept-losses", RecoveryRequest { Shards: { } shards }) => $"accept the loss of shards {string.Join(", ", shards)}",
        ("renew", RecoveryRequest) => "renew the cluster metadata",
        ("follow", NewLinkRequest { Replace: true, DryRun: false } link) =>
            $"replace the keyspaces of link '{link.ToFollowRequest().Name}'",
        ("promote" or "stop", LinkRequest link) => $"{action} link '{link.Name}'{(link.Force ? " by force" : "")}",
        ("replay" or "discard" or "skip" or "rewind" or "unsubscribe" or "retire" or "cancel" or "unschedule" or "pause", DataRequest data)
            => $"run the queue action '{action}' on keyspace '{data.Keyspace}'",
        _ => null,
    };
}
