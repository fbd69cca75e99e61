using System.Collections.Concurrent;
using System.Globalization;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>
/// Paced clients that each write increasing numbers to their own key and record the acknowledged ones. Each reads before it writes, because
/// its next number would hide the loss of the previous one.
/// </summary>
internal sealed class NumberWriters : IAsyncDisposable
{
    private readonly GridCluster _cluster;
    private readonly CancellationTokenSource _stop = new();
    private readonly long[] _acknowledged;
    private readonly Task[] _writers;
    private readonly string _padding;
    private readonly ConcurrentQueue<string> _losses = new();

    /// <param name="cluster">The cluster to write to.</param>
    /// <param name="keys">The number of keys, each with one writer.</param>
    /// <param name="padding">The number of characters after each number. Enough padding makes replication use compression.</param>
    /// <param name="paceMs">The minimum interval between the writes of one writer.</param>
    public NumberWriters(GridCluster cluster, int keys, int padding = 0, int paceMs = 20)
    {
        _cluster = cluster;
        _padding = new string('.', padding);
        _acknowledged = new long[keys];
        _writers = [.. Enumerable.Range(0, keys).Select(key => WriteAsync(key, paceMs, _stop.Token))];
    }

    /// <summary>The number of acknowledged writes.</summary>
    public long Acknowledged => Enumerable.Range(0, _acknowledged.Length).Sum(key => Volatile.Read(ref _acknowledged[key]));

    /// <summary>Stops writing and asserts that the grid has every acknowledged write.</summary>
    public async Task StopAndFindAllAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_writers);
        RawClient client = new(_cluster.Client, _cluster.Shards);
        for (int key = 0; key < _acknowledged.Length; key++)
            Compare(key, await client.GetAsync(key));
        Assert.Empty(_losses);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_writers);
        _stop.Dispose();
    }

    private long Compare(int key, string? value)
    {
        long found = long.Parse(value?.TrimEnd('.') ?? "0", CultureInfo.InvariantCulture);
        if (found < _acknowledged[key])
            _losses.Enqueue($"key {key}: {_acknowledged[key]} was acknowledged, {found} is there");
        return found;
    }

    private async Task WriteAsync(int key, int paceMs, CancellationToken stop)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(paceMs));
        RawClient client = new(_cluster.Client, _cluster.Shards, RawClient.ShortWait);
        for (long number = 1; !stop.IsCancellationRequested; number++)
        {
            try
            {
                (BatchStatus read, string? value) = await client.TryGetAsync(key);
                if (read == BatchStatus.Ok)
                {
                    // Earlier writers may have used this key.
                    number = Math.Max(number, Compare(key, value) + 1);
                }

                if (await client.SetAsync(key, string.Create(CultureInfo.InvariantCulture, $"{number}{_padding}")) == (BatchStatus.Ok, OperationStatus.Ok))
                {
                    Volatile.Write(ref _acknowledged[key], number);
                    await pace.WaitForNextTickAsync(CancellationToken.None);
                    continue;
                }
            }
            catch (Exception failure) when (failure is OrleansException or TimeoutException)
            {
                // The outcome is unknown, so the write is not recorded.
            }

            await Task.Delay(10, CancellationToken.None);
        }
    }
}
