using Grid.Client;
using Grid.Client.Serialization;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Uses the client's features with the default serializer of Grid.Client.Core, which has no Orleans codecs.</summary>
public sealed class CoreSerializerTests : IAsyncDisposable
{
    private static readonly Product Tea = new("tea", 1.50m);

    private readonly InProcessGrid _grid = new(configureClient: static options => options.Serializer = new DefaultGridSerializer());

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _grid.DisposeAsync();

    [Fact]
    public async Task Records_are_stored_updated_queried_and_published()
    {
        IKeyspace<Sku, Product> products = _grid.GetKeyspace<Sku, Product>("products", new() { KeyEncoding = KeyEncoding.Normalized });
        await products.SetAsync(new("a", 1), Tea, cancellationToken: Token);
        await products.UpdateAsync(new("a", 1), static old => old.Value! with { Price = 2 }, cancellationToken: Token);
        Assert.Equal(1, await products.Query().Where(product => product.Price > 1.9m).CountAsync(Token));

        var days = _grid.GetKeyspace<DateOnly, Dictionary<string, List<Product>>>("days");
        await days.SetAsync(DateOnly.MaxValue, new() { ["a"] = [Tea] }, cancellationToken: Token);
        Assert.Equal([Tea], (await days.GetAsync(DateOnly.MaxValue, cancellationToken: Token)).Value!["a"]);
        Assert.True(await _grid.GetKeyspace("shop").GetSet<Sku>("sold").AddAsync(new Sku("a", 1), cancellationToken: Token));

        ITopic<Product> topic = _grid.GetTopic<Product>("news");
        await using ITopicSubscription<Product> subscription = await topic.SubscribeAsync(Token);
        await topic.PublishAsync(Tea, Token);
        Assert.Equal(Tea, (await subscription.FirstAsync(Token)).Value);
    }

    [Fact]
    public async Task The_silo_adds_to_a_number_that_a_transaction_has_set()
    {
        IKeyspace<string, decimal> balances = _grid.GetKeyspace<string, decimal>("balances");
        await using HeldLock held = await _grid.GetLock("balances").AcquireAsync(Token);
        await _grid.RunTransactionAsync(
            async tx => tx.Set(balances, "eve", (await tx.GetAsync(balances, "eve")).OrElse(1.25m)), cancellationToken: Token);
        await balances.IncrementAsync("eve", 0.5m, cancellationToken: Token);
        Assert.Equal(1.75m, (await balances.GetAsync("eve", cancellationToken: Token)).Value);
    }

    [Fact]
    public void A_keyspace_whose_type_needs_Orleans_cannot_be_opened() => Assert.Contains(
        "package Grid.Client",
        Assert.Throws<NotSupportedException>(() => _grid.GetKeyspace<(string, int), string>("pairs")).Message,
        StringComparison.Ordinal);

    private sealed record Product(string Name, decimal Price);

    private sealed record Sku(string Shop, int Number);
}
