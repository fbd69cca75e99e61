using System.Reflection;
using Grid.Caching;
using Grid.Client;
using Grid.Formats.Collections;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests the operations that are reached from an <see cref="IKeyspace"/> that is not Grid's own.</summary>
public sealed class DecoratedKeyspaceTests : InProcessTest
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Everything_works_on_a_mock_and_on_nested_generated_decorators(bool isMock)
    {
        IKeyspace keys = isMock ? Mock<IKeyspace>(nameof(IKeyspace.Underlying), Keys) : Decorate(Decorate(Keys));
        IKeyspace<string, Item> items = Mock<IKeyspace<string, Item>>(nameof(IKeyspace<,>.Bytes), keys);
        Grid.AddProcedure(new Greeter());

        await keys.GetHash<string, int>("hash").SetAsync("field", 1, cancellationToken: Token);
        Assert.Equal(Found(1), await Keys.GetHash<string, int>("hash").GetAsync("field", cancellationToken: Token));
        Assert.Equal(EntryType.Hash, await keys.GetEntryTypeAsync("hash", cancellationToken: Token));
        Assert.Equal("Hello, Ada", await keys.CallAsync<string, string>("greeting", "key", "Ada", cancellationToken: Token));
        using GridRateLimiter limiter = new(keys, "limit", GridRateLimiterOptions.FixedWindow(1, Hour));
        Assert.True((await limiter.AcquireAsync(1, Token)).IsAcquired);
        await Keys.ClearAsync(cancellationToken: Token);

        GridBatch batch = new();
        batch.Set(items, "tea", new Item(5));
        Assert.True((await batch.ExecuteAsync(cancellationToken: Token)).Applied);
        KeyspaceIndex index = await items.CreateIndexAsync(static item => item.Price, cancellationToken: Token);
        Assert.Equal([new Item(5)], await items.Query().Where(static item => item.Price > 3).ToListAsync(Token));
        Assert.True(await items.DropIndexAsync(index.Name, Token));

        await using IAsyncEnumerator<QueryChange<string, Item>> live = items.Query().WatchAsync(Token).GetAsyncEnumerator(Token);
        Assert.True(await live.MoveNextAsync());
        await Keys.DeleteAsync("tea"u8, cancellationToken: Token);
        Assert.True(await live.MoveNextAsync());
        Assert.Equal(QueryChangeKind.Removed, live.Current.Kind);
    }

    [Fact]
    public void A_keyspace_without_an_underlying_one_is_told_what_to_implement()
    {
        IKeyspace cycle = null!;
        cycle = Proxy.Of<IKeyspace>((_, _) => cycle);
        Assert.All([cycle, Proxy.Of<IKeyspace>(static (_, _) => null)], static keys =>
        {
            NotSupportedException error = Assert.Throws<NotSupportedException>(() => keys.GetList<int>("list"));
            Assert.Contains("IKeyspace.Underlying", error.Message, StringComparison.Ordinal);
        });
    }

    private static T Mock<T>(string property, object value) => Proxy.Of<T>((method, _) =>
        method.Name == $"get_{property}" ? value : throw new InvalidOperationException($"The mock has no setup for {method.Name}."));

    private static IKeyspace Decorate(IKeyspace inner) => Proxy.Of<IKeyspace>((method, arguments) => method.Invoke(inner, arguments));

    /// <summary>A value that is stored as JSON.</summary>
    public sealed record Item(int Price);

    /// <summary>Implements an interface with a delegate, as mocking libraries do.</summary>
    public class Proxy : DispatchProxy
    {
        private Func<MethodInfo, object?[]?, object?> _invoke = null!;

        internal static T Of<T>(Func<MethodInfo, object?[]?, object?> invoke)
        {
            T proxy = Create<T, Proxy>();
            ((Proxy)(object)proxy!)._invoke = invoke;
            return proxy;
        }

        /// <inheritdoc/>
        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => _invoke(targetMethod!, args);
    }
}
