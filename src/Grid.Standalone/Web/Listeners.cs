using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Hosting;

namespace Grid.Server.Web;

/// <summary>Selects the endpoints of the silo's HTTP listener.</summary>
internal static class Listeners
{
    /// <summary>
    /// Returns the additional loopback endpoint that port forwarding needs (<c>kubectl port-forward</c>, <c>ssh -L</c>), or null if the
    /// listener already covers loopback.
    /// </summary>
    public static IPEndPoint? Forwarded(IPEndPoint own) =>
        IPAddress.IsLoopback(own.Address) || own.Address.Equals(IPAddress.Any) || own.Address.Equals(IPAddress.IPv6Any) ? null : new IPEndPoint(IPAddress.Loopback, own.Port);

    /// <summary>Starts listening on both endpoints, or only on the first if the second is in use, for example by another silo.</summary>
    /// <param name="build">Builds the application for a list of endpoints.</param>
    /// <param name="own">The required endpoint.</param>
    /// <param name="more">The optional endpoint, or null.</param>
    /// <param name="cancellation">Cancels the startup.</param>
    /// <exception cref="IOException">The required endpoint is unavailable.</exception>
    public static async Task<THost> StartAsync<THost>(
        Func<IReadOnlyList<IPEndPoint>, THost> build, IPEndPoint own, IPEndPoint? more, CancellationToken cancellation)
        where THost : IHost
    {
        THost web = build(more is null ? [own] : [own, more]);
        try
        {
            await web.StartAsync(cancellation);
            return web;
        }
        catch (Exception failure)
        {
            web.Dispose();
            if (more is null || failure is not IOException { InnerException: AddressInUseException })
                throw;
        }

        return await StartAsync(build, own, null, cancellation);
    }
}
