using Grid.Cluster.Tests.Server;
using Grid.Server.Backups.Stores;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Tests the contract of <see cref="IBackupStore"/> against real servers.</summary>
[Collection(FewProcesses.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class ObjectStoreTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("s3")]
    [InlineData("azure")]
    public async Task A_store_keeps_its_contract(string scheme)
    {
        using TemporaryDirectory home = new();
        await using ObjectStoreServer server = await ObjectStoreServer.StartAsync(scheme, home.Sub("store"));
        using IBackupStore store = server.Open();
        using IBackupStore nested = server.Open($"{server.Location}/other/");
        Assert.True(await nested.TryCreateAsync("small", [9], Token));
        Assert.Empty(await store.ListAsync("", Token));

        byte[] large = new byte[(2 * IBackupStore.PartBytes) + 5];
        byte[] read = new byte[large.Length];
        new Random(1).NextBytes(large);
        var parts = large.Chunk(IBackupStore.PartBytes).Select(static part => new ArraySegment<byte>(part)).ToAsyncEnumerable();
        var interrupted = parts.Select(static (part, index) => index == 0 ? part : throw new TimeoutException());
        await Assert.ThrowsAsync<TimeoutException>(() => store.WriteAsync("large", interrupted, Token));
        Assert.Empty(await store.ListAsync("", Token));
        await store.WriteAsync("large", parts, Token);
        Assert.Equal(large.Length - 3, await store.ReadAsync("large", 3, read, Token));
        Assert.True(large.AsSpan(3).SequenceEqual(read.AsSpan(..^3)));
        Assert.Equal(0, await store.ReadAsync("large", large.Length, read, Token));

        Assert.True(await store.TryCreateAsync("small", [1], Token));
        Assert.False(await store.TryCreateAsync("small", [2, 2], Token));
        Assert.Equal(1, await store.ReadAsync("small", 0, read, Token));
        await store.DeleteAsync(["small", "absent"], Token);
        await Assert.ThrowsAsync<FileNotFoundException>(() => store.ReadAsync("small", 0, read, Token));

        // S3 lists 1,000 names in a page.
        int count = scheme == "s3" ? 1001 : 3;
        await Parallel.ForAsync(0, count, Token, async (i, token) => await store.TryCreateAsync($"many-{i}", [1], token));
        Assert.Equal(count, (await store.ListAsync("many-", Token)).Count);

        ((ObjectStore)store).MaxOutage = TimeSpan.Zero;
        server.Relay.IsDown = true;
        await Assert.ThrowsAsync<StoreRequestException>(() => store.ReadAsync("large", 0, read, Token));
    }
}
