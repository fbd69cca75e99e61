using System.Text.Json;
using Grid.Harness.Processes;

namespace Grid.Harness.Bench.Peers;

/// <summary>
/// Generates load in <see cref="BenchApplication"/> processes. A row uses one for each of its clients, as far as there are enough, and each
/// has an equal share of the calls in flight.
/// </summary>
internal sealed class ApplicationDriver : ILoadDriver, IAsyncDisposable
{
    /// <summary>How long an application can take beyond the duration of its workload. It includes the preload.</summary>
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromMinutes(10);

    private readonly List<AnsweringProcess> _applications = [];

    /// <summary>Starts another application and waits until it is ready. Several can start concurrently.</summary>
    /// <param name="arguments">One of the commands of <see cref="BenchApplication"/>, and its arguments.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <exception cref="InvalidOperationException">The application did not start.</exception>
    public async Task AddAsync(IEnumerable<string> arguments, CancellationToken cancellation)
    {
        AnsweringProcess application = await AnsweringProcess.StartAsync("An application", arguments, [], log: null, cancellation);
        lock (_applications)
            _applications.Add(application);
    }

    public Task PreloadAsync(PeersRow row, int keys, CancellationToken cancellation) => RunAsync(
        _applications[0], new LoadBenchOptions { Keys = keys, WarmUp = TimeSpan.Zero, Duration = PeersOptions.MinDuration }, cancellation);

    public async Task<LoadSample> RunAsync(PeersRow row, LoadBenchOptions load, CancellationToken cancellation)
    {
        TimeSpan before = CpuTime();
        int count = Math.Min(row.Clients, _applications.Count);
        LoadResult[] results = await Task.WhenAll(_applications.Take(count).Select((application, i) =>
            RunAsync(application, load with { Outstanding = (load.Outstanding + i) / count, Seed = (load.Seed * count) + i }, cancellation)));
        return LoadSample.Of(results, CpuTime() - before);
    }

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_applications.Select(static application => application.DisposeAsync().AsTask()));

    private static async Task<LoadResult> RunAsync(AnsweringProcess application, LoadBenchOptions load, CancellationToken cancellation)
    {
        Task<string> response = application.AskAsync(JsonSerializer.Serialize(load), load.Duration + ResponseTimeout, cancellation);
        return JsonSerializer.Deserialize<LoadResult>(await response)!;
    }

    private TimeSpan CpuTime() => ProcessCpuTime.Of(_applications.Select(static application => application.Id));
}
