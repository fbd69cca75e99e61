using System.Text;
using Grid.Caching;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Formats.Operations;
using Grid.Testing;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Growth;

/// <summary>An in-process grid whose clock only a row advances, with the data that several rows need.</summary>
internal sealed class GrowthRig : IAsyncDisposable
{
    private readonly ServiceProvider _services;

    public GrowthRig() => _services = new ServiceCollection()
        .AddSingleton<TimeProvider>(Time)
        .Configure<GridClientOptions>(static client => client.Timeout = Until.Limit)
        .AddGridDistributedCache()
        .AddInProcessGrid(static options => options.ShardCount = 8)
        .BuildServiceProvider();

    public FakeTimeProvider Time { get; } = new();

    public InProcessGrid Grid => (InProcessGrid)_services.GetRequiredService<IGrid>();

    public IDistributedCache Cache => _services.GetRequiredService<IDistributedCache>();

    public IKeyspace Keys => Grid.GetKeyspace("keys");

    public IKeyspace<string, long> Numbers => Grid.GetKeyspace<string, long>("keys");

    public static string[] Names(int count) => [.. Enumerable.Range(0, count).Select(static i => $"key{i}")];

    public static KeyValuePair<string, long>[] Pairs(int count) => [.. Names(count).Select(static name => KeyValuePair.Create(name, 1L))];

    public async Task<string[]> FillAsync(int count)
    {
        await Numbers.SetManyAsync(Pairs(count));
        return Names(count);
    }

    /// <summary>Stores ten purchases for each customer.</summary>
    public async Task<IKeyspace<int, Purchase>> FillPurchasesAsync(int count)
    {
        IKeyspace<int, Purchase> purchases = Grid.GetKeyspace<int, Purchase>("purchases");
        string note = new('n', 300);
        await purchases.SetManyAsync([.. Enumerable.Range(0, count).Select(i => KeyValuePair.Create(i, new Purchase(i / 10, i, note)))]);
        return purchases;
    }

    /// <summary>Returns a call of a Redis command that reads. Its first argument must be a key.</summary>
    public Func<Task> Read(string name, params string[] arguments)
    {
        using CommandBuilder command = CommandBuilder.Start(Encoding.ASCII.GetBytes(name));
        foreach (string argument in arguments)
            command.Add(argument);
        byte[] encoded = command.Written.ToArray();
        byte[] key = Encoding.UTF8.GetBytes(arguments[0]);
        return async () =>
        {
            Operation read = new() { Kind = OperationKind.ReadCommand, Value = encoded };
            Assert.True(await ClusterChannel.Of(Keys).Calls.Command(key, read, Readers.IsOk, null, default, default));
        };
    }

    public ValueTask DisposeAsync() => _services.DisposeAsync();

    public sealed record Purchase(int Customer, int Total, string Note);
}
