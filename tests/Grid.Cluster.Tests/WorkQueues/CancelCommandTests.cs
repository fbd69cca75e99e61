using Grid.Cluster.Tests.Server;
using Grid.WorkQueues;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

[Collection(FewProcesses.Name)]
public sealed class CancelCommandTests(OneSilo shared)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_running_job_is_canceled_unless_the_command_is_for_waiting_jobs()
    {
        GridProcesses cluster = await shared.StartedAsync();
        WorkQueue<string> queue = cluster.Grid.GetWorkQueue<string>("cancel-command");
        Guid running = await queue.EnqueueAsync("running", TimeSpan.Zero, Token);
        Guid waiting = await queue.EnqueueAsync("waiting", TimeSpan.FromDays(1), Token);
        TaskCompletionSource<CancellationToken> started = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenSource stopping = new();
        Task worker = queue.RunWorkerAsync(HandleAsync, null, NullLogger.Instance, stopping.Token);
        try
        {
            CancellationToken handler = await started.Task.WaitAsync(Until.Limit, Token);
            (await cluster.RunAsync("queue", "cancel", queue.Name, $"{running}", "--if-waiting")).Expect(4);
            (await cluster.RunAsync("queue", "cancel", queue.Name, $"{waiting}", "--if-waiting")).Expect(0);
            Assert.False(handler.IsCancellationRequested);

            Assert.Contains("was running", (await cluster.RunAsync("queue", "cancel", queue.Name, $"{running}")).Expect(0).Errors);
            await Until.TrueAsync("the handler is canceled", () => handler.IsCancellationRequested);
        }
        finally
        {
            await stopping.CancelAsync();
            await Until.HasOutcomeAsync("the worker", worker);
        }

        Task HandleAsync(Job<string> job, CancellationToken canceled)
        {
            started.TrySetResult(canceled);
            return Task.Delay(Timeout.Infinite, canceled);
        }
    }
}
