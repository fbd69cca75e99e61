using System.Linq.Expressions;
using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Tests that a query of any size runs or is refused. Without the limits, these tests end the process or never finish.</summary>
public sealed class LargeExpressionTests : IDisposable
{
    private static readonly ParameterExpression Entry = Expression.Parameter(typeof(Item));
    private static readonly Expression Number = Expression.Property(Entry, nameof(Item.Number));

    private readonly InProcessGrid _grid = new(
        configure: static options => options.ShardCount = 1, configureClient: static client => client.Timeout = Until.Limit);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IKeyspace<int, Item> Items => _grid.GetKeyspace<int, Item>("items");

    public void Dispose() => _grid.Dispose();

    [Fact]
    public async Task A_chain_of_as_many_alternatives_as_a_list_can_have_runs()
    {
        await FillAsync(3, 9_999, 10_000);
        Assert.Equal(2, await Items.Query().CountAsync(Predicate(Alternatives(10_000)), Token));
    }

    [Fact]
    public async Task A_constant_guards_the_rest_of_a_long_chain()
    {
        await FillAsync(3);
        Item? missing = null;
        Expression<Func<bool>> throws = () => missing!.Number > 0;
        Expression[] operands =
            [.. Enumerable.Repeat(Expression.Constant(false), 21), Expression.Constant(true), throws.Body, Alternatives(40)];
        Assert.Equal(1, await Items.Query().CountAsync(Predicate(operands.Aggregate(Expression.OrElse)), Token));
    }

    [Fact]
    public async Task An_expression_beyond_the_limits_is_refused_by_every_operator()
    {
        Expression deep = Repeat(200_000, Number, static inner => Expression.Add(inner, Expression.Constant(1)));
        Expression doubled = Repeat(60, Number, static inner => Expression.Add(inner, inner));
        foreach (Expression body in (Expression[])[deep, doubled])
        {
            var selector = Expression.Lambda<Func<Item, int>>(body, Entry);
            Assert.Throws<NotSupportedException>(() => Items.Query().Where(Predicate(Expression.Equal(body, Number))));
            Assert.Throws<NotSupportedException>(() => Items.Query().OrderBy(selector));
            Assert.Throws<NotSupportedException>(() => Items.Query().Select(selector));
            Assert.Throws<NotSupportedException>(() => Items.Query().GroupBy(selector));
            await Assert.ThrowsAsync<NotSupportedException>(async () => await Items.CreateIndexAsync(selector, cancellationToken: Token));
        }

        ParameterExpression group = Expression.Parameter(typeof(IGrouping<int, Item>));
        Expression ofKey = Repeat<Expression>(200_000, Expression.Property(group, "Key"), Expression.Negate);
        Assert.Throws<NotSupportedException>(() => Items.Query().GroupBy(item => item.Number)
            .Select(Expression.Lambda<Func<IGrouping<int, Item>, int>>(ofKey, group)));
        await Assert.ThrowsAsync<NotSupportedException>(async () =>
            await Items.Query().CountAsync(Predicate(Alternatives(200_000)), Token));
    }

    [Fact]
    public void Operators_and_captured_lists_that_multiply_a_query_are_refused()
    {
        int[] values = [.. Enumerable.Range(0, 10_000)];
        Assert.Throws<NotSupportedException>(() => Items.Query().Where(item => values.Any(a => values.Any(b => item.Number == a + b))));
        Assert.Throws<NotSupportedException>(() =>
            Repeat(60, Items.Query().Select(item => item.Number), static query => query.Select(number => number + number)));
        Assert.Throws<NotSupportedException>(() => Repeat(200_000, Items.Query(), static query => query.Where(item => item.Number > 0)));
    }

    [Fact]
    public async Task Each_step_that_skips_results_runs_once()
    {
        await FillAsync([.. Enumerable.Range(1, 50)]);
        QueryResults<Item> sorted = Items.Query().OrderBy(item => item.Number);
        QueryResults<Item> rest = Repeat(40, sorted, static query => query.Skip(1).Where(item => item.Number > 0));
        Assert.Equal(Enumerable.Range(41, 10), await rest.Select(item => item.Number).ToArrayAsync(Token));
    }

    private static T Repeat<T>(int count, T first, Func<T, T> next) => Enumerable.Range(0, count).Aggregate(first, (last, _) => next(last));

    private static BinaryExpression Alternatives(int count) => Enumerable.Range(0, count)
        .Select(static value => Expression.Equal(Number, Expression.Constant(value)))
        .Aggregate(Expression.OrElse);

    private static Expression<Func<Item, bool>> Predicate(Expression body) => Expression.Lambda<Func<Item, bool>>(body, Entry);

    private async Task FillAsync(params int[] numbers)
    {
        foreach (int number in numbers)
            await Items.SetAsync(number, new Item(number), cancellationToken: Token);
    }

    public sealed record Item(int Number);
}
