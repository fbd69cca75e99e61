using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests normalized keys at and beyond their limits.</summary>
public sealed class DeepKeyTests : IDisposable
{
    private readonly InProcessGrid _grid = new();

    public void Dispose() => _grid.Dispose();

    [Fact]
    public void At_every_depth_equal_keys_have_the_same_bytes_or_are_refused()
    {
        for (int depth = 1; depth <= 40; depth++)
        {
            GridKey normal = Encode(Nest(depth, 1.5m));
            if (depth <= 16)
                Assert.Equal(normal, Encode(Nest(depth, 1.50m)));
            else
                AssertRefused(Nest(depth, 1.50m), "first 16 levels");
        }
    }

    [Fact]
    public void A_deep_key_whose_outer_levels_differ_is_normalized() =>
        Assert.Equal(Encode(new Link(2.5m, Nest(30, 1.5m))), Encode(new Link(2.50m, Nest(30, 1.5m))));

    [Fact]
    public void A_key_that_would_exhaust_the_stack_is_refused()
    {
        AssertRefused(new Link(2.50m, Nest(200_000, 1.5m)), "256 levels");
        AssertRefused(Nest(200_000, 1.5m), "256 levels");
    }

    [Fact]
    public void A_key_whose_shared_parts_multiply_is_refused()
    {
        Fork key = new(null, null);
        for (int level = 0; level < 50; level++)
            key = new Fork(key, key);
        AssertRefused(key, "parts");
    }

    private static Link Nest(int depth, decimal innermost) =>
        Enumerable.Range(1, depth - 1).Aggregate(new Link(innermost, null), static (next, _) => new Link(0, next));

    private void AssertRefused<TKey>(TKey key, string reason)
        where TKey : notnull => Assert.Contains(reason, Assert.ThrowsAny<Exception>(() => Encode(key)).Message);

    private GridKey Encode<TKey>(TKey key)
        where TKey : notnull => _grid.GetKeyspace<TKey, int>("keys", new() { KeyEncoding = KeyEncoding.Normalized }).EncodeKey(key);

    internal sealed record Link(decimal Amount, Link? Next);

    internal sealed record Fork(Fork? Left, Fork? Right);
}
