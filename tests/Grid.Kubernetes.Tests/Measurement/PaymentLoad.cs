using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using Grid.Kubernetes.Tests.Agent;

namespace Grid.Kubernetes.Tests.Measurement;

/// <summary>Acquires the same locks through every running pod of the example application, whether it is ready or not.</summary>
/// <remarks>
/// Two sides that serve a lock at once count their fencing tokens separately. One of them then repeats a token, or returns a lower one than
/// the other has returned before.
/// </remarks>
internal sealed class PaymentLoad : IAsyncDisposable
{
    /// <summary>Enough to use nearly all of the example's shards.</summary>
    private const int Locks = 24;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(3) };
    private readonly ConcurrentQueue<Grant> _grants = [];
    private readonly BackgroundTasks _tasks;

    public PaymentLoad(Func<IEnumerable<Container>> findPods, EventLog log)
    {
        _tasks = new BackgroundTasks(log.AddProblem);
        _tasks.Repeat(Period, _ =>
        {
            foreach (Container pod in findPods())
                _tasks.Start(stop => Task.WhenAll(Enumerable.Range(0, Locks).Select(number => PayAsync(pod.Address, number, stop))));
            return Task.CompletedTask;
        });
    }

    public int Grants => _grants.Count;

    /// <summary>Describes each grant whose token isn't greater than that of every grant that had ended before it began.</summary>
    public IEnumerable<string> FindViolations() =>
        from history in _grants.GroupBy(static grant => grant.Lock)
        from earlier in history
        from later in history
        where !ReferenceEquals(earlier, later)
        where later.Token == earlier.Token || (later.Began > earlier.Ended && later.Token < earlier.Token)
        select $"{later} followed {earlier}";

    public async ValueTask DisposeAsync()
    {
        await _tasks.DisposeAsync();
        _http.Dispose();
    }

    private async Task PayAsync(string pod, int number, CancellationToken stop)
    {
        // Pods that asked at the same moment would nearly all find the lock held.
        await Task.Delay(Period * Random.Shared.NextDouble(), stop);
        long began = Stopwatch.GetTimestamp();
        try
        {
            using HttpResponseMessage response = await _http.PostAsync($"http://{pod}:8080/payments/{number}", null, stop);
            if (response.StatusCode != HttpStatusCode.OK)
                return;
            ulong token = ulong.Parse(await response.Content.ReadAsStringAsync(stop), CultureInfo.InvariantCulture);
            _grants.Enqueue(new Grant(number, token, pod, began, Stopwatch.GetTimestamp()));
        }
        catch (Exception failure) when (failure is HttpRequestException or TaskCanceledException)
        {
            // A pod that is starting, lost or cut off grants nothing.
        }
    }

    private sealed record Grant(int Lock, ulong Token, string Pod, long Began, long Ended);
}
