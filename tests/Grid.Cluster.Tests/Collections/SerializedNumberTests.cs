using System.Numerics;
using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests increments of numbers that are stored in the serializer's format.</summary>
public sealed class SerializedNumberTests : InProcessTest
{
    [Fact]
    public async Task Every_numeric_type_is_incremented_after_a_set_and_read_after_an_increment()
    {
        await CheckAsync<sbyte>();
        await CheckAsync<byte>();
        await CheckAsync<short>();
        await CheckAsync<ushort>();
        await CheckAsync<int>();
        await CheckAsync<uint>();
        await CheckAsync<ulong>();
        await CheckAsync<Int128>();
        await CheckAsync<Half>();
        await CheckAsync<float>();
        await CheckAsync<double>();
        await CheckAsync<decimal>();
    }

    [Fact]
    public async Task Fractions_are_added_exactly_in_single_calls_batches_and_transactions()
    {
        IKeyspace<string, decimal> balances = Grid.GetKeyspace<string, decimal>("balances");
        IKeyspace<string, double> levels = Grid.GetKeyspace<string, double>("levels");
        GridHash<string, decimal> prices = Keys.GetHash<string, decimal>("prices");
        await balances.SetManyAsync([new("{a}", 10.5m), new(ForeignKey, 1234567890123456789.01m)]);
        await levels.SetAsync("a", 0.1);
        await prices.SetAsync("tea", 2.5m);

        GridBatch batch = new();
        GridBatchValue<long> whole = batch.Increment(balances, "{a}", -10);
        await batch.ExecuteAsync();
        Assert.Contains("0.5", Assert.Throws<GridSerializationException>(() => whole.Value).Message, StringComparison.Ordinal);

        batch = new();
        GridBatchValue<decimal> large = batch.Increment(balances, ForeignKey, 0.01m);
        GridBatchValue<decimal> created = batch.Increment(balances, "new", 1e-20m);
        GridBatchValue<double> level = batch.Increment(levels, "a", 0.2);
        await batch.ExecuteAsync();
        Assert.Equal((1234567890123456789.02m, 1e-20m, 0.1 + 0.2), (large.Value, created.Value, level.Value));

        await Grid.RunTransactionAsync(async tx =>
        {
            tx.Increment(balances, "{a}", 0.25m);
            tx.Increment(balances, "{a}", 1);
            tx.Increment(balances, "new", 1);
            tx.Increment(levels, "new", 0.5);
            Assert.Equal(Found(1.75m), await tx.GetAsync(balances, "{a}"));
            Assert.Equal(3.0, await tx.Enlist(prices).IncrementAsync("tea", 0.5));
            Assert.Equal(3.1m, await tx.Enlist(prices).IncrementAsync("tea", 0.1m));
        });
        Assert.Equal((2m, 1m), (await balances.IncrementAsync("{a}", 0.25m), await balances.IncrementAsync("new", -1e-20m)));
        Assert.Equal(0.75, await levels.IncrementAsync("new", 0.25));
        Assert.Equal(Found(3.1m), await prices.GetAsync("tea"));

        await balances.SetAsync("full", decimal.MaxValue);
        await balances.Bytes.SetAsync("text"u8, "text"u8);
        await Assert.ThrowsAsync<GridCounterException>(async () => await balances.IncrementAsync("full", 1m));
        await Assert.ThrowsAsync<GridCounterException>(async () => await balances.IncrementAsync("text", 1m));
        Assert.Throws<ArgumentOutOfRangeException>(() => new GridBatch().Increment(levels, "a", double.NaN));
    }

    [Fact]
    public async Task A_transaction_reads_its_own_increment_of_a_serialized_number_before_the_cluster_has_the_format_level()
    {
        IKeyspace<string, decimal?> balances = Grid.GetKeyspace<string, decimal?>("balances");
        await balances.SetAsync("a", 0.5m);
        await Grid.RunTransactionAsync(async tx =>
        {
            tx.Increment(balances, "a");
            Assert.Equal(Found<decimal?>(1.5m), await tx.GetAsync(balances, "a"));
        });
        Assert.Equal(Found<decimal?>(1.5m), await balances.GetAsync("a"));
    }

    [Fact]
    public async Task A_field_keeps_its_format()
    {
        GridHash<string, double> prices = Keys.GetHash<string, double>("prices");
        await prices.SetAsync("set", 0.25);
        Assert.Equal((0.5, 0.5), (await prices.IncrementAsync("set", 0.25), await prices.IncrementAsync("new", 0.5)));
        Assert.Equal((Found(0.5), Found(0.5)), (await prices.GetAsync("set"), await prices.GetAsync("new")));

        // Version 0.2.0 writes these bytes for 0.5, and cannot read the text as a double.
        Assert.Equal(Convert.FromHexString("80000000000000E03F"), (await Keys.GetHash<string, byte[]>("prices").GetAsync("set")).Value);
        Assert.Equal(Found("0.5"), await Keys.GetHash<string, string>("prices").GetAsync("new"));
    }

    [Fact]
    public async Task Concurrent_increments_and_sets_of_other_fields_lose_nothing()
    {
        GridHash<string, decimal?> sums = Keys.GetHash<string, decimal?>("sums");
        await sums.SetAsync("total", 0);
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => Task.Run(async () =>
        {
            await sums.SetAsync($"other {i}", i);
            await sums.IncrementAsync("total", 0.1);
        })));
        Assert.Equal(Found<decimal?>(10), await sums.GetAsync("total"));
    }

    [Fact]
    public async Task A_sum_that_the_type_cannot_hold_changes_nothing()
    {
        await RejectsAsync<byte>(255, static hash => hash.IncrementAsync("f").AsTask());
        await RejectsAsync<uint>(0, static hash => hash.IncrementAsync("f", -1).AsTask());
        await RejectsAsync<short>(1, static hash => hash.IncrementAsync("f", 0.5).AsTask());
        await RejectsAsync(2.5, static hash => hash.IncrementAsync("f").AsTask());
        await RejectsAsync(16_777_216f, static hash => hash.IncrementAsync("f").AsTask());
        await RejectsAsync(double.MaxValue, static hash => hash.IncrementAsync("f", double.MaxValue).AsTask());
        await RejectsAsync<double?>(null, static hash => hash.IncrementAsync("f", 1.0).AsTask());
        await Keys.GetHash<string, string>("hash").SetAsync("f", "text");
        await Assert.ThrowsAsync<GridCounterException>(() => Keys.GetHash<string, double>("hash").IncrementAsync("f", 1.0).AsTask());
    }

    [Theory]
    [InlineData("007", 8L)]
    [InlineData("+5", 6L)]
    [InlineData("-0", 1L)]
    [InlineData(" 5", null)]
    [InlineData("1.0", null)]
    [InlineData("", null)]
    public async Task All_increments_agree_about_stored_text(string text, long? expected)
    {
        IKeyspace<string, string> counters = Grid.GetKeyspace<string, string>("counters");
        GridHash<string, string> hash = Keys.GetHash<string, string>("hash");
        await counters.SetManyAsync([new("plain", text), new("batch", text)]);
        await hash.SetAsync("field", text);
        Func<ValueTask<long>>[] increments = [() => counters.IncrementAsync("plain"), () => hash.IncrementAsync("field"), InBatchAsync];
        foreach (Func<ValueTask<long>> increment in increments)
        {
            if (expected is null)
                await Assert.ThrowsAnyAsync<GridException>(() => increment().AsTask());
            else
                Assert.Equal(expected, await increment());
        }

        async ValueTask<long> InBatchAsync()
        {
            GridBatch batch = new();
            GridBatchValue<long> sum = batch.Increment(counters, "batch");
            await batch.ExecuteAsync();
            return sum.Value;
        }
    }

    private async Task RejectsAsync<T>(T value, Func<GridHash<string, T>, Task> increment)
    {
        GridHash<string, T> hash = Keys.GetHash<string, T>("hash");
        await hash.SetAsync("f", value);
        await Assert.ThrowsAsync<GridCounterException>(() => increment(hash));
        await Assert.ThrowsAsync<GridCounterException>(async () => await Grid.RunTransactionAsync(tx => increment(tx.Enlist(hash))));
        Assert.Equal(Found(value), await hash.GetAsync("f"));
    }

    private async Task CheckAsync<T>()
        where T : INumber<T>
    {
        (T nine, GridValue<T> eight) = (T.CreateChecked(9), Found(T.CreateChecked(8)));
        IKeyspace<string, T> keyspace = Grid.GetKeyspace<string, T>(typeof(T).Name);
        await keyspace.SetAsync("set", nine, SetOptions.ExpireAfter(Hour));
        Assert.Equal((8, 8), (await keyspace.IncrementAsync("set", -1), await keyspace.IncrementAsync("new", 8)));
        Assert.Equal((eight, eight), (await keyspace.GetAsync("set"), await keyspace.GetAsync("new")));
        Assert.Equal(Time.GetUtcNow() + Hour, (await keyspace.GetExpiryAsync("set")).ExpiresAt);

        GridHash<string, T> hash = keyspace.Bytes.GetHash<string, T>("hash");
        await hash.SetAsync("set", nine);
        Assert.Equal((7, 8.0, 8), (await hash.IncrementAsync("set", -2), await hash.IncrementAsync("set", 1.0), await hash.IncrementAsync("new", 8)));
        Assert.Equal((eight, eight), (await hash.GetAsync("set"), await hash.GetAsync("new")));

        GridBatch batch = new();
        GridBatchValue<long>[] sums =
        [
            batch.Increment(keyspace, "set"),
            batch.Increment(keyspace, "new"),
            batch.Add(hash, static fields => fields.IncrementAsync("set")),
        ];
        await batch.ExecuteAsync();
        Assert.All(sums, static sum => Assert.Equal(9, sum.Value));
        Assert.Equal((Found(nine), Found(nine)), (await keyspace.GetAsync("set"), await hash.GetAsync("set")));
        Assert.Equal(Time.GetUtcNow() + Hour, (await keyspace.GetExpiryAsync("set")).ExpiresAt);
    }
}
