using Grid.Client;
using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests the operations that combine keys of several shards and keyspaces.</summary>
public sealed class AnyKeysTests : InProcessTest
{
    public static TheoryData<string, string> Places => new() { { "keys", ForeignKey }, { "other", ForeignKey }, { "other", "{a}" } };

    [Theory]
    [MemberData(nameof(Places))]
    public async Task Lists_are_moved_and_awaited(string keyspace, string key)
    {
        (GridList<int> near, GridList<int> far) = (Keys.GetList<int>("{a}"), Grid.GetKeyspace(keyspace).GetList<int>(key));
        Task<GridValue<KeyValuePair<GridKey, int>>> any = near.WaitAndPopAnyAsync([far], Hour).AsTask();
        await far.PushAsync(1);
        Assert.Equal(Found(KeyValuePair.Create(far.Key, 1)), await any.WaitAsync(Until.Limit));

        Task<GridValue<int>> moved = near.WaitAndMoveAsync(far, Hour).AsTask();
        await near.PushAsync(2);
        Assert.Equal(Found(2), await moved.WaitAsync(Until.Limit));

        // None of these calls is awaited before the next one starts.
        Task[] calls = [far.PushAsync(3).AsTask(), far.MoveAsync(near).AsTask(), near.PushAsync(4).AsTask(), far.MoveAsync(near).AsTask()];
        AssertItems([2, 4, 3], await near.RangeAsync());
        await Task.WhenAll(calls);
        Assert.False(await far.ExistsAsync());
    }

    [Theory]
    [MemberData(nameof(Places))]
    public async Task Sets_are_combined(string keyspace, string key)
    {
        (GridSet<int> near, GridSet<int> far) = (Keys.GetSet<int>("{a}"), Grid.GetKeyspace(keyspace).GetSet<int>(key));
        await near.AddManyAsync([1, 2, 3]);
        await far.AddManyAsync([3, 4]);
        Assert.True(await near.MoveAsync(1, far));
        Assert.Equal(1, await near.CountIntersectionAsync([far]));
        AssertItems([1, 4], await far.CombineAsync(SetCombination.Difference, [near]));
        Assert.Equal(4, await near.CombineAndStoreAsync(SetCombination.Union, [far], far));
        AssertItems([1, 2, 3, 4], await far.GetAllAsync());
    }

    [Theory]
    [MemberData(nameof(Places))]
    public async Task Sorted_sets_and_estimates_are_combined(string keyspace, string key)
    {
        IKeyspace other = Grid.GetKeyspace(keyspace);
        (GridSortedSet<int> near, GridSortedSet<int> far) = (Keys.GetSortedSet<int>("{a}"), other.GetSortedSet<int>(key));
        await near.AddAsync(1, 2.5);
        Assert.Equal(1, await near.StoreByRankAsync(far, 0, -1));
        Assert.Equal(1, await far.CombineAndStoreAsync(SetCombination.Union, [near], near));
        Assert.Equal(7.5, Assert.Single(await near.CombineAsync(SetCombination.Intersection, [far])).Score);

        await Task.WhenAll(near.DeleteAsync().AsTask(), far.DeleteAsync().AsTask());
        (GridHyperLogLog<int> one, GridHyperLogLog<int> two) = (Keys.GetHyperLogLog<int>("{a}"), other.GetHyperLogLog<int>(key));
        await one.AddManyAsync([1, 2]);
        await two.AddManyAsync([2, 3]);
        await one.MergeAsync([two]);
        Assert.Equal((3, 2, 3), (await one.CountAsync(), await two.CountAsync(), await two.CountUnionAsync([one])));
    }

    [Fact]
    public async Task An_atomic_read_returns_its_keys_in_order_and_reports_other_types()
    {
        IKeyspace<string, long> numbers = Grid.GetKeyspace<string, long>("keys");
        await numbers.SetManyAsync([new("{a}", 1), new(ForeignKey, 2)]);
        await Keys.GetList<int>("list").PushAsync(1);
        Assert.Equal([Found(2L), default, Found(1L), Found(2L)], await numbers.GetManyAtomicAsync([ForeignKey, "missing", "{a}", ForeignKey]));
        Assert.Empty(await numbers.GetManyAtomicAsync([]));
        await Assert.ThrowsAsync<GridWrongTypeException>(async () => await numbers.GetManyAtomicAsync([ForeignKey, "list"]));
    }

    [Fact]
    public void An_element_that_was_popped_from_another_keyspace_is_put_back_there()
    {
        ReadOnlySpan<byte> pop = new CommandWriter(PooledBuffer.Rent(64)).Add("LMPOP").Add(1).Add("other\0q").Add("LEFT").Written;
        ReadOnlySpan<byte> across = new CommandWriter(PooledBuffer.Rent(64)).Add(QualifiedKey.Command).Add(pop).Written;
        PutBackCommand? putBack = PutBackCommand.For(across, "*2\r\n$7\r\nother\0q\r\n*1\r\n$1\r\nx\r\n"u8);
        Assert.Equal("other", putBack?.Keyspace);
        Assert.Equal(new CommandWriter(PooledBuffer.Rent(64)).Add("LPUSH").Add("q").Add("x").Written, putBack!.Encoded);
    }
}
