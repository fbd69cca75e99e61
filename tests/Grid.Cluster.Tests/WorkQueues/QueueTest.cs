using System.Collections.Concurrent;
using System.Threading.Channels;
using Grid.Cluster.Tests.Embedding;
using Grid.Testing;
using Grid.WorkQueues;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

public sealed record Mail(string To);

/// <summary>A queue on an in-process grid with a fake clock, and workers whose attempts the test ends.</summary>
public abstract class QueueTest : IAsyncDisposable
{
    /// <summary>Longer than the default visibility timeout.</summary>
    protected static readonly TimeSpan Pause = TimeSpan.FromSeconds(31);

    private readonly Channel<Attempt> _attempts = Channel.CreateUnbounded<Attempt>();
    private readonly List<Task> _workers = [];

    protected QueueTest()
    {
        Store = new InProcessGrid(Time, configureClient: static client => client.Timeout = Until.Limit);
        Queue = Store.GetWorkQueue<Mail>($"mail-{Guid.NewGuid():N}");
    }

    protected static CancellationToken Token => TestContext.Current.CancellationToken;

    protected FakeTimeProvider Time { get; } = new();

    protected InProcessGrid Store { get; }

    protected WorkQueue<Mail> Queue { get; }

    protected ConcurrentQueue<string> Log { get; } = new();

    protected CancellationTokenSource Stopping { get; } = new();

    public async ValueTask DisposeAsync()
    {
        await Stopping.CancelAsync();
        await Until.TrueAsync("the workers have ended", () =>
        {
            Time.Advance(Pause);
            return _workers.TrueForAll(static worker => worker.IsCompleted);
        });
        await Task.WhenAll(_workers);
        await Store.DisposeAsync();
        Stopping.Dispose();
        GC.SuppressFinalize(this);
    }

    protected Task StartWorker(WorkerOptions? options = null, Func<Job<Mail>, CancellationToken, Task>? handler = null)
    {
        _workers.Add(Queue.RunWorkerAsync(handler ?? ReportAsync, options, new LineLog(Log), Stopping.Token));
        return _workers[^1];
    }

    protected async Task<Guid> EnqueueAsync(string to, TimeSpan delay = default) => await Queue.EnqueueAsync(new Mail(to), delay, Token);

    protected Task<Attempt> NextAsync() => _attempts.Reader.ReadAsync(Token).AsTask().WaitAsync(Until.Limit, Token);

    protected async Task UntilStatusAsync(long ready = 0, long running = 0, long delayed = 0, long dead = 0)
    {
        WorkQueueStatus expected = new(ready, running, delayed, dead, TimeSpan.Zero);
        WorkQueueStatus actual = default;
        await Until.AnswersAsync(
            $"the status is {expected}",
            async () => (actual = await Queue.GetStatusAsync(Token)) with { OldestAge = TimeSpan.Zero } == expected,
            () => actual.ToString());
    }

    private Task ReportAsync(Job<Mail> job, CancellationToken token)
    {
        Attempt attempt = new(job, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), token);
        _attempts.Writer.TryWrite(attempt);
        return attempt.Outcome.Task;
    }

    /// <summary>A running handler, which ignores its token and ends with <paramref name="Outcome"/>.</summary>
    protected sealed record Attempt(Job<Mail> Job, TaskCompletionSource Outcome, CancellationToken Canceled)
    {
        public Task UntilCanceledAsync() => Until.TrueAsync("the attempt is canceled", () => Canceled.IsCancellationRequested);
    }
}
