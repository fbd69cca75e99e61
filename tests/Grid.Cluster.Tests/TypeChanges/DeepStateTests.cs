using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.OrleansProviders;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Without the checks, a long chain ends the process with a stack overflow.</summary>
public sealed class DeepStateTests : IAsyncDisposable
{
    private readonly ObservedGrid _host = new(isStrict: false, StateStore.AddTo);

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Fact]
    public void The_default_serializer_refuses_a_long_chain_and_then_writes_a_wide_state()
    {
        IGrainStorageSerializer serializer = new StateStore(_host).Serializer;
        List<List<int>> wide = [.. Enumerable.Range(0, 1000).Select(static number => new List<int> { number })];

        Assert.Throws<GridSerializationException>(() => serializer.Serialize(ChainOf(1_000_000)));
        Assert.Equal(wide, serializer.Deserialize<List<List<int>>>(serializer.Serialize(wide)));
    }

    [Fact]
    public void Failed_writes_do_not_count_toward_the_depth_of_later_ones()
    {
        IGrainStorageSerializer serializer = new StateStore(_host).Serializer;
        List<IEnumerable<int>> unreadable = [Enumerable.Range(0, 1).Select(static int (_) => throw new FormatException())];

        for (int write = 0; write < 200; write++)
            Assert.Throws<FormatException>(() => serializer.Serialize(unreadable));
    }

    [Fact]
    public void The_binary_serializer_refuses_a_long_chain_and_keeps_its_bytes()
    {
        OrleansGrainStorageSerializer original = new(_host.Services.GetRequiredService<Serializer>());
        StateSerializer serializer = new(original, _host.Services, Keyspace.GuardOf(_host.Grid.GetKeyspace("states")), "Default");
        List<object> state = ChainOf(10);

        Assert.Throws<NotSupportedException>(() => serializer.Serialize(ChainOf(1_000_000)));
        Assert.Equal(original.Serialize(state).ToArray(), serializer.Serialize(state).ToArray());
        Assert.Equal(state, serializer.Deserialize<List<object>>(original.Serialize(state)));
    }

    private static List<object> ChainOf(int length) =>
        Enumerable.Range(1, length - 1).Aggregate(new List<object>(), static (next, _) => [next]);
}
