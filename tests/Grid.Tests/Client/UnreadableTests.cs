using System.Text.Json;
using Grid.Client;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Checks that a value that cannot be deserialized does not affect the other values.</summary>
public sealed class UnreadableTests
{
    private readonly SimulatedCluster _cluster = new(1, shards: 3);

    private IKeyspace<string, string> Texts => _cluster.Grid.GetKeyspace<string, string>("things");

    private IKeyspace<string, long> Numbers => _cluster.Grid.GetKeyspace<string, long>("things");

    [Fact]
    public void Get_many_gives_the_rest_and_names_the_bad_one()
    {
        _cluster.Get(Texts.SetManyAsync([new("a", "1"), new("b", "two"), new("c", "3")]));
        GridValue<long>[] values = _cluster.Get(Numbers.GetManyAsync(["a", "b", "c", "d"]));
        Assert.Equal((1, 3, false), (values[0].Value, values[2].Value, values[3].Found));
        Assert.True(values[1].Found);
        Assert.Contains("index 1", values[1].Error!.Message, StringComparison.Ordinal);
        Assert.All([values[0], values[2], values[3]], static value => Assert.Null(value.Error));
        Assert.Throws<GridSerializationException>(() => values[1].Value);
        Assert.Throws<GridSerializationException>(() => values[1].OrElse(7));
        Assert.Throws<GridSerializationException>(() => values[1].TryGet(out _));
        Assert.Contains("index 1", values[1].ToString(), StringComparison.Ordinal);
        Assert.Throws<GridSerializationException>(() => _cluster.Get(Numbers.GetAsync("b")));
    }

    [Fact]
    public void A_scan_continues_after_it_and_names_it()
    {
        _cluster.Get(Texts.SetManyAsync([new("a", "1"), new("b", "two"), new("c", "3")]));
        Dictionary<string, ScanEntry<string, long>> met = _cluster.Get(new ValueTask<Dictionary<string, ScanEntry<string, long>>>(ScanAsync()));
        Assert.Equal((1, 3), (met["a"].Value, met["c"].Value));
        Assert.Contains("'b'", met["b"].Error!.Message, StringComparison.Ordinal);
        Assert.Throws<GridSerializationException>(() => met["b"].Value);
        Assert.Contains("'b'", met["b"].ToString(), StringComparison.Ordinal);
    }

    /// <summary>Results print, compare and serialize as they did in earlier releases.</summary>
    [Fact]
    public void The_format_of_results_is_unchanged()
    {
        GridValue<int> found = new(true, 5);
        Assert.Equal("GridValue { Found = True, Value = 5 }", found.ToString());
        Assert.Equal("""{"Found":true,"Value":5}""", JsonSerializer.Serialize(found));
        Assert.Equal(found, default(GridValue<int>) with { Found = true, Value = 5 });
        (bool there, int value) = found;
        Assert.Equal((true, 5), (there, value));
        ScanEntry<string, int> entry = new("k", 5, 7, null);
        Assert.Equal("ScanEntry { Key = k, Value = 5, Version = 7, ExpiresAt =  }", entry.ToString());
        Assert.Equal("""{"Key":"k","Value":5,"Version":7,"ExpiresAt":null}""", JsonSerializer.Serialize(entry));
    }

    private async Task<Dictionary<string, ScanEntry<string, long>>> ScanAsync()
    {
        Dictionary<string, ScanEntry<string, long>> met = [];
        await foreach (ScanEntry<string, long> entry in Numbers.ScanAsync())
            met.Add(entry.Key, entry);
        return met;
    }
}
