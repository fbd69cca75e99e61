using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace Grid.Client.Hosting;

/// <summary>The result of a DNS lookup.</summary>
/// <param name="Addresses">The answer, or the previous one if the name server did not respond.</param>
/// <param name="Failure">The error, or null. After an error, the name may have addresses that are not listed.</param>
internal readonly record struct HostAddresses(IPAddress[] Addresses, SocketException? Failure);

/// <summary>Resolves a fixed set of names repeatedly, and does not mistake an outage of DNS for an empty answer. Thread-safe.</summary>
internal sealed class HostLookup(Func<string, Task<IPAddress[]>> resolve)
{
    private readonly ConcurrentDictionary<string, IPAddress[]> _answers = new();

    public async Task<HostAddresses> ResolveAsync(string host, CancellationToken cancellation)
    {
        try
        {
            IPAddress[] addresses = await resolve(host).WaitAsync(cancellation).ConfigureAwait(false);
            _answers[host] = addresses;
            return new HostAddresses(addresses, Failure: null);
        }
        catch (SocketException failure)
        {
            if (failure.SocketErrorCode is SocketError.HostNotFound or SocketError.NoData)
                _answers.TryRemove(host, out _);
            return new HostAddresses(_answers.GetValueOrDefault(host, []), failure);
        }
    }
}
