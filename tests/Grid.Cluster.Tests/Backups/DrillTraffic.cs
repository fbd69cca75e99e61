using Grid.Client;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Enqueues numbered jobs, and then stores an order for each. The handler stores a receipt, usually on another shard.</summary>
internal sealed class DrillTraffic(IGrid grid) : IJobHandler<int>
{
    public const string Queue = "receipts";

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(10);

    private readonly IKeyspace<int, int> _orders = grid.GetKeyspace<int, int>("orders");
    private readonly IKeyspace<int, int> _receipts = grid.GetKeyspace<int, int>("receipts");

    public async Task HandleAsync(Job<int> job, CancellationToken cancellationToken) =>
        await _receipts.SetAsync(job.Value, job.Value, cancellationToken: cancellationToken);

    /// <summary>Places an order, and more until an activity has ended.</summary>
    public async Task RunDuringAsync(Func<Task> activity)
    {
        int next = (await KeysOfAsync(_orders)).Length;
        await OrderAsync(next++);
        Task running = activity();
        while (await Task.WhenAny(running, Task.Delay(Pause)) != running)
            await OrderAsync(next++);
        await running;
    }

    /// <summary>Checks that no order lacks an earlier one or its job, and that no acknowledged job lacks its receipt.</summary>
    public async Task AssertCausalAsync()
    {
        await Until.AnswersAsync(
            "all receipts are written", async () => await grid.GetWorkQueue<int>(Queue).GetStatusAsync() is { Ready: 0, Running: 0 });
        int[] orders = await KeysOfAsync(_orders);
        Assert.NotEmpty(orders);
        Assert.Equal(Enumerable.Range(0, orders.Length), orders);
        Assert.Equal(orders, (await KeysOfAsync(_receipts)).Take(orders.Length));
    }

    private static async Task<int[]> KeysOfAsync(IKeyspace<int, int> keyspace) =>
        await keyspace.ScanAsync().Select(static entry => entry.Key).Distinct().Order().ToArrayAsync();

    private async Task OrderAsync(int number)
    {
        await grid.GetWorkQueue<int>(Queue).EnqueueAsync(number);
        await _orders.SetAsync(number, number);
    }
}
