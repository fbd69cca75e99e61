using System.Net;
using Grid.Replication.Layout;
using Grid.Resp.Commands;
using Grid.Resp.Hosting;
using Grid.Silo.Features;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.Services;

namespace Grid.Silo.Resp;

/// <summary>The service through which the Redis ports of silos reach each other.</summary>
[Alias("Grid.IRespPeerService")]
internal interface IRespPeerService : IGrainService
{
    /// <summary>Returns the addresses that the silo advertises. They don't change while it runs.</summary>
    [Alias("Describe")]
    [ResponseTimeout("00:00:01")]
    ValueTask<RespAddresses> DescribeAsync();

    /// <summary>Runs one of the <see cref="PeerRequests"/>. The silo must have a Redis port.</summary>
    [Alias("Ask")]
    [ResponseTimeout("00:00:05")]
    Task<byte[]> AskAsync(byte[] request);
}

/// <summary>Where Redis clients reach a silo. A port is 0 if it is off.</summary>
[GenerateSerializer, Immutable, Alias("Grid.RespAddresses")]
internal sealed record RespAddresses(
    [property: Id(0)] string Host, [property: Id(1)] int Port, [property: Id(2)] int ClusterPort, [property: Id(3)] int SentinelPort)
{
    /// <param name="options">The silo's settings.</param>
    /// <param name="silo">The address at which other silos reach it.</param>
    public static RespAddresses Of(GridOptions options, IPAddress silo)
    {
        IPAddress? bound = options.RespEndpoint?.Address;
        bool isAny = bound is null || bound.Equals(IPAddress.Any) || bound.Equals(IPAddress.IPv6Any);
        string host = options.RespAdvertisedHost.Length > 0 ? options.RespAdvertisedHost : $"{(isAny ? silo : bound)}";
        return new RespAddresses(host, Advertise(options.RespPort), Advertise(options.RespClusterPort), Advertise(options.RespSentinelPort));

        int Advertise(int port) => port == 0 ? 0 : port + options.RespAdvertisedPortOffset;
    }

    public RespNode ToNode(string silo, bool isLeaving, Standings standings) =>
        new(silo, Host, Port, ClusterPort, SentinelPort, isLeaving || !standings.IsActive(silo))
        {
            IsDemoted = standings.IsActive(silo) && !standings[silo].HoldsUpCommits,
        };
}

/// <inheritdoc cref="IRespPeerService"/>
[Reentrant]
internal sealed class RespPeerService(
    GrainId id, Orleans.Runtime.Silo silo, ILoggerFactory loggers, GridSettings settings, ILocalSiloDetails local, IServiceProvider services)
    : GrainService(id, silo, loggers), IRespPeerService
{
    public ValueTask<RespAddresses> DescribeAsync() => new(RespAddresses.Of(settings.Current, local.SiloAddress.Endpoint.Address));

    public Task<byte[]> AskAsync(byte[] request) =>
        Task.Run(() => PeerRequests.ServeAsync(OptionalFeatures.Resp(services).Server, request));
}
