using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Node.Copies;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>Tests persisted writes on the RESP port.</summary>
public sealed class RespPersistenceTests
{
    [Fact]
    public async Task A_write_is_on_disk_when_it_is_acknowledged()
    {
        using TemporaryDirectory home = new();
        int port = Ports.Free(1)[0];
        IHost silo = await EmbeddedHost.StartSiloAsync(
            $"Grid:RespPort={port}", "Grid:RespPersistedWrites=true", $"Grid:DataDirectory={home.Sub("data")}", "Grid:ShardCount=1");
        try
        {
            using RespClient client = await RespClient.ConnectAsync(port);
            await Until.AnswersAsync("the disk takes writes", async () => await client.CallAsync("SET key 0") == "OK");
            HostedCopy hosted = silo.Services.GetRequiredService<CopyHost>().All.Single();
            for (int i = 1; i <= 5; i++)
            {
                long before = hosted.Copy.Applied;
                Assert.Equal($"{i}", await client.CallAsync("INCR key"));
                Assert.InRange(hosted.Copy.Persisted, before + 1, long.MaxValue);
            }
        }
        finally
        {
            await EmbeddedHost.StopAsync(silo);
        }
    }
}
