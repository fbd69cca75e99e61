using System.Net;

namespace Grid.Tests.Silo;

/// <summary>The identity of a fake silo.</summary>
internal sealed class FakeSilo(int port = 1) : ILocalSiloDetails
{
    public string Name => "silo";

    public string ClusterId => "cluster";

    public string DnsHostName => "localhost";

    public SiloAddress SiloAddress { get; } = SiloAddress.New(new IPEndPoint(IPAddress.Loopback, port), 1);

    /// <summary>The name under which copies and other silos know this silo.</summary>
    public string Address => SiloAddress.ToParsableString();

    public SiloAddress GatewayAddress => SiloAddress;
}
