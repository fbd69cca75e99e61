using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Xunit;

namespace Grid.Tests.Client;

public sealed class HostLookupTests
{
    [Theory]
    [InlineData(SocketError.TryAgain, 1)]
    [InlineData(SocketError.NoRecovery, 1)]
    [InlineData(SocketError.HostNotFound, 0)]
    public async Task Only_an_answer_removes_an_address(SocketError error, int remaining)
    {
        int calls = 0;
        HostLookup lookup = new(_ =>
            calls++ == 0 ? Task.FromResult<IPAddress[]>([IPAddress.Loopback]) : throw new SocketException((int)error));
        Assert.Null((await lookup.ResolveAsync("silos.test", TestContext.Current.CancellationToken)).Failure);
        HostAddresses failed = await lookup.ResolveAsync("silos.test", TestContext.Current.CancellationToken);
        Assert.Equal(error, failed.Failure?.SocketErrorCode);
        Assert.Equal(remaining, failed.Addresses.Length);
    }
}
