using Grid.Client;
using Grid.Formats.Collections;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>What all collections have in common, and hashes and sets.</summary>
public sealed class CollectionTests : InProcessTest
{
    [Fact]
    public async Task Every_type_has_a_count_a_version_an_expiry_and_a_type()
    {
        await Keys.GetHash<string, int>("hash").SetAsync("f", 1);
        await Keys.GetList<int>("list").PushAsync(1);
        await Keys.GetSet<int>("set").AddAsync(1);
        await Keys.GetSortedSet<int>("sorted").AddAsync(1, 1);
        await Keys.GetStream<int>("stream").AppendAsync(1);
        (GridCollection, EntryType)[] all =
        [
            (Keys.GetHash<string, int>("hash"), EntryType.Hash), (Keys.GetList<int>("list"), EntryType.List), (Keys.GetSet<int>("set"), EntryType.Set),
            (Keys.GetSortedSet<int>("sorted"), EntryType.SortedSet), (Keys.GetStream<int>("stream"), EntryType.Stream),
        ];
        foreach ((GridCollection collection, EntryType type) in all)
        {
            Assert.Equal((1, type, "keys"), (await collection.CountAsync(), await Keys.GetEntryTypeAsync(collection.Key), collection.KeyspaceName));
            Assert.Equal(new GridExpiry(true, null, null), await collection.GetExpiryAsync());
            ulong version = await collection.GetVersionAsync();
            Assert.True(await collection.ExpireAsync(Hour));
            Assert.Equal(new GridExpiry(true, Time.GetUtcNow() + Hour, Hour), await collection.GetExpiryAsync());
            Assert.True(await collection.PersistAsync());
            Assert.True(await collection.GetVersionAsync() > version && version > 0);
            Assert.True(await collection.ExistsAsync() && await Keys.ExistsAsync(collection.Key.Span));
            Assert.True(await collection.DeleteAsync());
            Assert.Equal((false, 0ul, null), (await collection.ExistsAsync(), await collection.GetVersionAsync(), await Keys.GetEntryTypeAsync(collection.Key)));
            Assert.Equal(default, await collection.GetExpiryAsync());
        }
    }

    [Fact]
    public async Task A_collection_expires_as_a_whole()
    {
        GridSet<int> set = Keys.GetSet<int>("set");
        await set.AddAsync(1);
        await set.ExpireAsync(Hour);
        await set.AddAsync(2);
        Time.Advance(Hour);
        Assert.Empty(await set.GetAllAsync());
    }

    [Fact]
    public async Task Keys_have_the_same_bytes_as_in_a_typed_keyspace()
    {
        Guid id = Guid.NewGuid();
        await Grid.GetKeyspace<Guid, int>("keys").SetAsync(id, 1);
        await Grid.GetKeyspace<int, int>("keys").SetAsync(-7, 1);
        Assert.Equal(EntryType.String, await Keys.GetEntryTypeAsync(id));
        Assert.Equal(EntryType.String, await Keys.GetEntryTypeAsync(-7));
        Assert.Single(new HashSet<GridKey> { "é", "é"u8, "é"u8.ToArray() });
        Assert.True(new GridKey("a") != "b" && new GridKey("a").ToString() == "a");
    }

    [Fact]
    public async Task Bad_input_gets_a_specific_error_and_changes_nothing()
    {
        GridHash<string, byte[]> hash = Keys.GetHash<string, byte[]>("hash");
        await Keys.SetAsync("text"u8, "v"u8);
        Assert.Throws<ArgumentException>(() => Keys.GetList<int>(""));
        Assert.Throws<ArgumentException>(() => Keys.GetList<int>(default));
        await Assert.ThrowsAsync<GridWrongTypeException>(async () => await Keys.GetList<int>("text").PushAsync(1));
        await Assert.ThrowsAsync<ArgumentException>(async () => await hash.SetManyAsync([new("a", []), new(new string('x', (1 << 20) + 1), [])]));
        await Assert.ThrowsAsync<ArgumentException>(async () => await hash.SetAsync("a", new byte[(32 << 20) + 1]));
        await Assert.ThrowsAsync<ArgumentNullException>(async () => await hash.SetAsync(null!, []));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await hash.GetRandomAsync(-1));
        await Assert.ThrowsAsync<GridSerializationException>(async () => await hash.SetAsync("\ud800", []));
        Assert.Throws<ArgumentOutOfRangeException>(() => hash.ScanAsync(pageSize: 0));
        Assert.False(await hash.ExistsAsync());
        Assert.Equal("v"u8.ToArray(), await Keys.GetAsync("text"u8));
    }

    [Fact]
    public async Task Equal_members_are_one_member_even_if_their_parts_are_shared_instances()
    {
        string name = "ada";
        GridSet<(string, string)> pairs = Keys.GetSet<(string, string)>("pairs");
        Assert.True(await pairs.AddAsync((name, name)));
        Assert.False(await pairs.AddAsync((name, new string(name.AsSpan()))));
        Assert.Equal([(name, name)], await pairs.GetAllAsync());
    }

    [Fact]
    public async Task A_hash_maps_fields_to_values()
    {
        GridHash<string, long> hash = Keys.GetHash<string, long>("hash");
        Assert.Equal((true, false), (await hash.SetAsync("a", 1), await hash.SetAsync("a", 100)));
        Assert.Equal((false, true), (await hash.TryAddAsync("a", 2), await hash.TryAddAsync("b", 2)));
        Assert.Equal((1, 0), (await hash.SetManyAsync([new("b", 3), new("c", 4)]), await hash.SetManyAsync([])));
        Assert.Equal((Found(100L), default), (await hash.GetAsync("a"), await hash.GetAsync("x")));
        Assert.Equal([Found(4L), default], await hash.GetManyAsync(["c", "x"]));
        Assert.Equal((true, false, 3), (await hash.ContainsAsync("a"), await hash.ContainsAsync("x"), await hash.GetValueLengthAsync("a")));
        Assert.Equal([new("a", 100), new("b", 3), new("c", 4)], await hash.GetAllAsync());
        Assert.Equal(["a", "b", "c"], await hash.GetFieldsAsync());
        AssertItems([100, 3, 4], await hash.GetValuesAsync());
        Assert.Equivalent(await hash.GetAllAsync(), await hash.GetRandomAsync(9), strict: true);
        Assert.Equal(9, (await hash.GetRandomAsync(9, allowDuplicates: true)).Length);
        Assert.Equal((true, false, 2), (await hash.RemoveAsync("a"), await hash.RemoveAsync("a"), await hash.RemoveManyAsync(["b", "c", "x"])));
        Assert.False(await hash.ExistsAsync());
    }

    [Fact]
    public async Task Hash_fields_are_counters()
    {
        GridHash<int, string> hash = Keys.GetHash<int, string>("hash");
        Assert.Equal((1, -4, -3.5), (await hash.IncrementAsync(1), await hash.IncrementAsync(1, -5), await hash.IncrementAsync(1, 0.5)));
        await Assert.ThrowsAsync<GridCounterException>(async () => await hash.IncrementAsync(1));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await hash.IncrementAsync(1, double.NaN));
        Assert.Equal(Found("-3.5"), await hash.GetAsync(1));
    }

    [Fact]
    public async Task A_scan_returns_each_lasting_field_once_while_others_are_removed()
    {
        GridHash<string, int> hash = Keys.GetHash<string, int>("hash");
        KeyValuePair<string, int>[] fields = [new("", -1), .. Enumerable.Range(0, 300).Select(static n => KeyValuePair.Create($"{n:d3}", n))];
        await hash.SetManyAsync(fields);
        Assert.Equal(fields[..2], await hash.ScanAsync(pageSize: 1).Take(2).ToArrayAsync());
        List<KeyValuePair<string, int>> seen = [];
        await foreach (KeyValuePair<string, int> field in hash.ScanAsync(pageSize: 7))
        {
            seen.Add(field);
            await hash.RemoveAsync(field.Key);
        }

        Assert.Equal(fields, seen);
    }

    [Fact]
    public async Task A_set_holds_each_member_once()
    {
        GridSet<int> set = Keys.GetSet<int>("{a}1"), other = Keys.GetSet<int>("{a}2");
        Assert.Equal((true, false, 5), (await set.AddAsync(1), await set.AddAsync(1), await set.AddManyAsync([1, 2, 3, 4, 5, 6])));
        Assert.Equal((true, false), (await set.ContainsAsync(1), await set.ContainsAsync(9)));
        AssertItems([true, false], await set.ContainsManyAsync([2, 9]));
        AssertItems([1, 2, 3, 4, 5, 6], await set.ScanAsync(pageSize: 4).ToArrayAsync());
        Assert.Equal((true, 1, true), (await set.RemoveAsync(6), await set.RemoveManyAsync([5, 6]), await set.MoveAsync(4, other)));
        AssertItems([4], await other.GetAllAsync());
        AssertItems([1, 2, 3], (await set.GetRandomAsync(5)).Order());
        AssertItems([4, 4], await other.GetRandomAsync(2, allowDuplicates: true));
        int[] popped = [(await set.PopAsync()).Value, .. await set.PopManyAsync(5)];
        Assert.Equal([1, 2, 3], popped.Order());
        Assert.False((await set.PopAsync()).Found);
    }

    [Theory]
    [InlineData(SetCombination.Union, new[] { 1, 2, 3, 4 })]
    [InlineData(SetCombination.Intersection, new[] { 2, 3 })]
    [InlineData(SetCombination.Difference, new[] { 1 })]
    public async Task Sets_are_combined(SetCombination combination, int[] expected)
    {
        GridSet<int> first = Keys.GetSet<int>("{a}1"), second = Keys.GetSet<int>("{a}2"), result = Keys.GetSet<int>("{a}3");
        await first.AddManyAsync([1, 2, 3]);
        await second.AddManyAsync([2, 3, 4]);
        Assert.Equal(expected, (await first.CombineAsync(combination, [second])).Order());
        Assert.Equal(expected.Length, await first.CombineAndStoreAsync(combination, [second], result));
        Assert.Equal(expected, await result.GetAllAsync());
        Assert.Equal((2, 1), (await first.CountIntersectionAsync([second]), await first.CountIntersectionAsync([second], limit: 1)));
    }
}
