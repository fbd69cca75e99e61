using System.Globalization;
using System.Runtime.CompilerServices;
using Grid.Client;

namespace Grid.Harness.Bench.Transactions;

/// <summary>Accounts in Grid. A transfer is a batch of two increments.</summary>
internal sealed class GridBank(BenchCluster cluster, int accounts, int replicas) : IBank
{
    private const int KeysInFlight = 4096;

    private readonly IKeyspace<string, long> _balances = cluster.Grid.GetKeyspace<string, long>("balances");
    private readonly IKeyspace<string, long> _other = cluster.Grid.GetKeyspace<string, long>("other");
    private readonly string[] _keys =
    [
        .. Enumerable.Range(0, accounts)
            .Select(static account => string.Create(CultureInfo.InvariantCulture, $"{{{account / TransferWorkload.GroupSize}}}{account}")),
    ];

    public string Name => "grid";

    public string Settings =>
        $"strictly serializable; copies: {1 + replicas}; acknowledged when every copy has the write in memory; " +
        "journaled and flushed to disk in the background";

    public int Accounts => accounts;

    public int MaxOutstanding => 1024;

    /// <summary>Starts silos with a data directory.</summary>
    public static async Task<GridBank> StartAsync(int accounts, int silos, int replicas, string folder, CancellationToken cancellation)
    {
        (string, object)[] settings =
        [
            ("Grid:Replicas", replicas),
            ("Grid:MinInSync", Math.Max(0, replicas - 1)),
            ("Grid:DataDirectory", Path.Combine(folder, "grid")),
        ];
        return new GridBank(await BenchCluster.StartAsync(silos, folder, cancellation, settings), accounts, replicas);
    }

    public async Task LoadAsync(CancellationToken cancellation)
    {
        foreach (string[] keys in _keys.Chunk(KeysInFlight))
            await Task.WhenAll(keys.Select(async key => await _balances.SetAsync(key, 0, cancellationToken: cancellation)));
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask TransferAsync(int from, int to)
    {
        GridBatch batch = new();
        batch.Increment(_balances, _keys[from], -1);
        batch.Increment(_balances, _keys[to], 1);
        await batch.ExecuteAsync();
    }

    /// <summary>Makes a replicated write that changes no balance.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask SetAsync(int account) => await _other.SetAsync(_keys[account], account);

    public async Task<long[]> ReadBalancesAsync(CancellationToken cancellation)
    {
        List<long> balances = new(accounts);
        foreach (string[] keys in _keys.Chunk(KeysInFlight))
            balances.AddRange((await _balances.GetManyAsync(keys, cancellationToken: cancellation)).Select(static balance => balance.Value));
        return [.. balances];
    }

    public TimeSpan? ReadCpuTime() => cluster.ReadCpuTime();

    public ValueTask DisposeAsync() => cluster.DisposeAsync();
}
