using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// A paced load that writes increasing numbers to its keys and reads them back while silos join and leave. A failed call or a wrong value
/// fails the test.
/// </summary>
internal sealed class SteadyLoad : IAsyncDisposable
{
    private const int Keys = 64;

    private readonly IKeyspace _keys;
    private readonly long[] _acknowledged = new long[Keys];
    private readonly CancellationTokenSource _enough = new();
    private readonly Task _writing;
    private long _written;

    public SteadyLoad(IGrid grid)
    {
        _keys = grid.GetKeyspace("load");
        _writing = Task.WhenAll(Enumerable.Range(0, Keys).Select(WriteAsync));
    }

    /// <summary>Waits until more writes have completed.</summary>
    public async Task GoesOnAsync()
    {
        long before = Volatile.Read(ref _written);
        await Until.TrueAsync("writes go on", () => Volatile.Read(ref _written) > before + (2 * Keys));
    }

    /// <summary>Stops writing, and asserts that no call failed and that every acknowledged write is present.</summary>
    public async Task StopAndFindAllAsync()
    {
        await _enough.CancelAsync();
        await _writing;
        for (int key = 0; key < Keys; key++)
            Assert.Equal(_acknowledged[key], BitConverter.ToInt64(await _keys.GetAsync(BitConverter.GetBytes(key), cancellationToken: TestContext.Current.CancellationToken)));
    }

    public async ValueTask DisposeAsync()
    {
        await _enough.CancelAsync();

        // Any failure was already thrown where the task was awaited.
        await _writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _enough.Dispose();
    }

    private async Task WriteAsync(int key)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(500));
        while (!_enough.IsCancellationRequested)
        {
            await _keys.SetAsync(BitConverter.GetBytes(key), BitConverter.GetBytes(_acknowledged[key] + 1), cancellationToken: CancellationToken.None);
            _acknowledged[key]++;
            Interlocked.Increment(ref _written);
            Assert.Equal(_acknowledged[key], BitConverter.ToInt64(await _keys.GetAsync(BitConverter.GetBytes(key), cancellationToken: CancellationToken.None)));
            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }
}
