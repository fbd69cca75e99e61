using System.Buffers;
using Grid.Server.Serving;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Tests.Setup;

public sealed class MessageBlockPoolTests
{
    [Fact]
    public void Orleans_uses_the_pool()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleans(static silo => silo.UseLocalhostClustering());
        Type holder = builder.Services.First(static service => service.ServiceType.Name == "SharedMemoryPool").ServiceType;
        MessageBlockPool.AddTo(builder.Services);
        using IHost host = builder.Build();
        Assert.IsType<MessageBlockPool>(holder.GetProperty("Pool")!.GetValue(host.Services.GetRequiredService(holder)));
    }

    [Fact]
    public void A_limited_number_of_blocks_is_reused()
    {
        using MessageBlockPool pool = new();
        List<IMemoryOwner<byte>> burst = Rent(pool, 2 * MessageBlockPool.MaxFreeBlocks);
        burst.ForEach(static block => block.Dispose());
        List<IMemoryOwner<byte>> next = Rent(pool, burst.Count);
        Assert.Distinct(next);
        Assert.Equal(MessageBlockPool.MaxFreeBlocks, next.Intersect(burst).Count());
    }

    private static List<IMemoryOwner<byte>> Rent(MessageBlockPool pool, int count) => [.. Enumerable.Range(0, count).Select(_ => pool.Rent())];
}
