using System.Diagnostics;
using System.Net;
using Grid.Transport.Telemetry;

namespace Grid.Client.Routes;

/// <summary>Names a silo in spans.</summary>
/// <param name="silo">The silo's Orleans address.</param>
/// <param name="gateway">The endpoint at which an external client reaches the silo, or null for its own.</param>
internal sealed class SiloIdentity(string silo, string? gateway = null)
{
    private string Endpoint => field ??= GridAttributes.EndpointOf(silo);

    private IPEndPoint? Server => field ??= IPEndPoint.TryParse(gateway ?? Endpoint, out IPEndPoint? server) ? server : null;

    /// <summary>Sets the attributes of a span. A silo that it named before stays in an event, which explains the delay.</summary>
    public void AddTo(Activity span)
    {
        if (span.GetTagItem(GridAttributes.Silo) is string earlier)
        {
            if (earlier == Endpoint)
                return;
            span.AddEvent(new ActivityEvent("redirected", tags: new ActivityTagsCollection { [GridAttributes.Silo] = earlier }));
        }

        span.SetTag(GridAttributes.Silo, Endpoint);
        span.SetTag(GridAttributes.ServerAddress, Server?.Address.ToString());
        span.SetTag(GridAttributes.ServerPort, Server?.Port);
    }
}
