using System.Net;
using System.Net.Sockets;
using System.Text;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>Serves the address records of services and their pods, from the EndpointSlices. Answers are not cached.</summary>
internal sealed class ClusterDns(ClusterState state)
{
    private const int HeaderLength = 12;
    private const byte TypeA = 1;
    private const byte NameError = 3;

    public async Task RunAsync(CancellationToken stop)
    {
        using UdpClient socket = new(new IPEndPoint(PodNetwork.BridgeAddress, 53));
        while (true)
        {
            UdpReceiveResult query = await socket.ReceiveAsync(stop);
            await socket.SendAsync(Answer(query.Buffer), query.RemoteEndPoint, stop);
        }
    }

    /// <summary>Answers a query with one question, in the format of RFC 1035.</summary>
    private byte[] Answer(byte[] query)
    {
        List<string> labels = [];
        int end = HeaderLength;
        for (; query[end] != 0; end += query[end] + 1)
            labels.Add(Encoding.ASCII.GetString(query, end + 1, query[end]).ToLowerInvariant());
        string[] addresses = [.. Resolve(labels).Distinct()];
        string[] answers = query.AsSpan(end + 1, 2) is [0, TypeA] ? addresses : [];

        // The header has the query's ID, the flags of an authoritative response, and the counts. The question follows unchanged.
        List<byte> response = [query[0], query[1], 0x85, (byte)(0x80 | (addresses.Length == 0 ? NameError : 0))];
        response.AddRange([0, 1, 0, (byte)answers.Length, 0, 0, 0, 0, .. query.AsSpan(HeaderLength..(end + 5))]);

        // A record has a pointer to the question's name, the type, the class, the time to live and the length of the address.
        foreach (string address in answers)
            response.AddRange([0xC0, HeaderLength, 0, TypeA, 0, 1, 0, 0, 0, 5, 0, 4, .. IPAddress.Parse(address).GetAddressBytes()]);
        return [.. response];
    }

    private IEnumerable<string> Resolve(List<string> labels)
    {
        if (labels is not [.., string name, string @namespace, "svc", "cluster", "local"]
            || state.Services.Find(@namespace, name) is not { } service)
            return [];
        IEnumerable<V1Endpoint> endpoints = state.ReadyEndpoints(service).Select(static ready => ready.Endpoint);
        return (labels.Count - 5, service.Spec.ClusterIP) switch
        {
            (0, "None") => endpoints.SelectMany(static endpoint => endpoint.Addresses),
            (0, string address) => [address],
            (1, _) => endpoints.Where(endpoint => endpoint.Hostname == labels[0]).SelectMany(static endpoint => endpoint.Addresses),
            _ => [],
        };
    }
}
