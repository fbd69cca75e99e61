using Grid.Client;
using Grid.Cluster.Tests.Resp;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.Aging;

/// <summary>Uses every feature without adding data, and leaves a watch, a pop, a worker and subscriptions open until it ends.</summary>
/// <param name="grid">The client, which this instance owns.</param>
/// <param name="slot">Selects the stored keys. Later clients reuse it.</param>
internal sealed class ShortLivedClient(IGrid grid, int slot) : IAsyncDisposable
{
    private static readonly KeyValuePair<string, int>[] Rows =
        [.. Enumerable.Range(0, 2000).Select(static row => KeyValuePair.Create($"row:{row}", row))];

    private readonly string _unique = Guid.NewGuid().ToString("N");
    private readonly CancellationTokenSource _ending = new();
    private readonly List<Task> _open = [];
    private RespClient? _redis;

    private IKeyspace Work => grid.GetKeyspace("work");

    public async Task RunAsync(int redisPort)
    {
        _open.Add(Work.GetList<int>(_unique).WaitAndPopAsync(Timeout.InfiniteTimeSpan, cancellationToken: _ending.Token).AsTask());
        _open.Add(grid.GetKeyspace("accounts").WatchAsync().CountAsync(_ending.Token).AsTask());
        await grid.GetKeyspace<string, int>("rows").SetManyAsync(Rows);
        await using (await grid.GetLock(_unique).AcquireAsync())
            await TransferAsync();
        await PushAndPopAsync();
        await RunJobAsync();
        await grid.GetTopic<int>(_unique).SubscribeAsync();
        Assert.Equal(1, await grid.GetTopic<int>(_unique).PublishAsync(slot));
        await UseRedisAsync(redisPort);
        Assert.DoesNotContain(_open, static task => task.IsCompleted);
    }

    /// <summary>Ends the open calls in an orderly way.</summary>
    public async Task StopAsync()
    {
        await _ending.CancelAsync();
        await Until.HasOutcomeAsync("the client's calls end", Task.WhenAll(_open));
    }

    public async ValueTask DisposeAsync()
    {
        _redis?.Dispose();
        await _ending.CancelAsync();
        await ((IAsyncDisposable)grid).DisposeAsync();
        _ending.Dispose();
    }

    private async Task TransferAsync()
    {
        IKeyspace<string, long> accounts = grid.GetKeyspace<string, long>("accounts");
        await grid.RunTransactionAsync(async transaction =>
        {
            Assert.False((await transaction.GetAsync(accounts, _unique)).Found);
            transaction.Increment(accounts, $"from:{slot}", -1);
            transaction.Increment(accounts, $"to:{slot}", 1);
        });
    }

    private async Task PushAndPopAsync()
    {
        GridList<string> list = Work.GetList<string>($"list:{slot}");
        await list.PushAsync(_unique);
        Assert.Equal(_unique, (await list.WaitAndPopAsync(Until.Limit)).Value);
    }

    private async Task RunJobAsync()
    {
        WorkQueue<string> queue = grid.GetWorkQueue<string>($"jobs-{slot}");
        TaskCompletionSource ran = new(TaskCreationOptions.RunContinuationsAsynchronously);
        WorkerOptions options = new() { VisibilityTimeout = TimeSpan.FromSeconds(10) };
        await queue.EnqueueAsync(_unique);
        _open.Add(queue.RunWorkerAsync(HandleAsync, options, null, _ending.Token));
        await await Task.WhenAny(ran.Task, _open[^1]);

        Task HandleAsync(Job<string> job, CancellationToken _) => Task.FromResult(job.Value == _unique && ran.TrySetResult());
    }

    private async Task UseRedisAsync(int port)
    {
        _redis = await RespClient.ConnectAsync(port);
        Assert.Equal("OK;OK;QUEUED;OK", await _redis.CallAsync($"WATCH {_unique}", "MULTI", $"MSET a:{slot} 1 b:{slot} 2", "EXEC"));
        Assert.Equal("1", await _redis.CallAsync($"EVAL \"return redis.call('GET', KEYS[1])\" 1 a:{slot}"));
        Assert.EndsWith(";1", await _redis.CallAsync($"XADD log:{slot} MAXLEN 1 * f v", $"XLEN log:{slot}"), StringComparison.Ordinal);
        await _redis.SendAsync(slot % 2 == 0 ? $"BLPOP {_unique} 0" : $"SUBSCRIBE {_unique}");
    }
}
