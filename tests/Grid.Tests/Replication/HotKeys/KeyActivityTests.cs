using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.HotKeys;
using Grid.Replication.Primary;
using Grid.Silo.Operators;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Replication.HotKeys;

/// <summary>Tests the hot keys, large keys and busy shards that a primary reports.</summary>
public sealed class KeyActivityTests
{
    private static readonly string LargeValue = new('v', LargeKeys.MinBytes);

    private readonly PrimaryRig _rig = new(new PrimaryOptions { Replicas = 0 });

    private KeyActivity Activity => KeyActivityCensus.Of(_rig.Copy, _rig.Now);

    [Theory]
    [InlineData("get")]
    [InlineData("direct get")]
    [InlineData("set")]
    [InlineData("increment")]
    [InlineData("command")]
    public void Every_kind_of_call_is_sampled(string kind)
    {
        _rig.Do(Op.Set("hot", "1"));
        _rig.Wait(50);
        Action use = kind switch
        {
            "get" => () => _rig.Do(Op.Get("hot")),
            "direct get" => () =>
                LeasedRead.Find(_rig.Copy, _rig.Copy.Store.Find("ks"), null, "hot"u8, KeyHash.Compute("hot"u8), _rig.Now, out _),
            "set" => () => _rig.Do(Op.Set("hot")),
            "increment" => () => _rig.Do(Op.Add("hot", 1)),
            _ => () => _rig.Do(Write(["INCR", "hot"])),
        };
        for (int i = 0; i < 10 * KeySampler.UsesPerSample; i++)
            use();

        HotKey hot = Assert.Single(Activity.HotKeys);
        Assert.Equal(new ReportedKey("ks", "hot", null), hot.Key);
        Assert.Equal(hot.UsesPerSecond, Assert.Single(Activity.BusyShards).UsesPerSecond);
    }

    [Fact]
    public void Rates_are_estimated_in_a_periodic_load_and_end_with_it()
    {
        const int UsesPerMs = 40;
        const long EndMs = 25_000;
        KeySampler sampler = new();
        for (int i = 0; i < EndMs * UsesPerMs; i++)
            sampler.Note("ks", i % 2 == 0 ? "half"u8 : i % 4 == 1 ? "quarter"u8 : BitConverter.GetBytes(i), 0, 1, i / UsesPerMs);

        (long shard, CountedKey[] keys) = sampler.EstimateRates(EndMs);

        Assert.Equal(["half", "quarter"], keys.Select(static key => Encoding.UTF8.GetString(key.Key)));
        Assert.InRange(shard, 36_000, 44_000);
        Assert.InRange(keys[0].Count, 17_000, 23_000);
        Assert.InRange(keys[1].Count, 8000, 12_000);
        Assert.Equal(0, sampler.EstimateRates(EndMs + (2 * KeySampler.PeriodMs)).Shard);
    }

    [Fact]
    public void A_large_key_is_listed_from_its_first_use_until_it_shrinks()
    {
        _rig.Do(Op.Set("string", LargeValue));
        _rig.Do(Op.Set("small", LargeValue[1..]));
        _rig.Do(Write(["RPUSH", "list", LargeValue, LargeValue]));
        Assert.Equal(["list", "string"], Activity.LargeKeys.Select(static large => large.Key.Text));
        Assert.Equal(LargeValue.Length, Activity.LargeKeys[1].Bytes);

        _rig.Do(Op.Set("string", "short"));
        _rig.Do(Op.Delete("list"));
        Assert.Empty(Activity.LargeKeys);
    }

    [Fact]
    public void Deleted_keys_do_not_hide_a_smaller_one_from_the_first_report()
    {
        for (int i = 0; i < LargeKeys.Capacity; i++)
        {
            _rig.Do(Op.Set($"{i}", LargeValue + LargeValue));
            _rig.Do(Op.Delete($"{i}"));
        }

        _rig.Wait(LargeKeys.PrunePeriodMs);
        _rig.Do(Op.Set("kept", LargeValue));

        Assert.Equal("kept", Assert.Single(Activity.LargeKeys).Key.Text);
    }

    [Fact]
    public void A_full_list_takes_a_larger_key()
    {
        for (int i = 0; i < 2 * LargeKeys.Capacity; i++)
            _rig.Do(Op.Set($"{i}", i == LargeKeys.Capacity + 1 ? LargeValue + LargeValue : LargeValue));

        Assert.Equal(LargeKeys.Capacity, Activity.LargeKeys.Length);
        Assert.Equal($"{LargeKeys.Capacity + 1}", Activity.LargeKeys[0].Key.Text);
    }

    private static Op Write(string[] command) => new(OperationKind.WriteCommand, command[1]) { Encoded = CommandRig.Encode(command) };
}
