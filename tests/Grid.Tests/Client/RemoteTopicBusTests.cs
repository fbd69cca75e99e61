using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Topics;
using Microsoft.Extensions.Time.Testing;
using Xunit;
using static Grid.Tests.Client.FrontTransportTests;

namespace Grid.Tests.Client;

public sealed class RemoteTopicBusTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Publishes_to_a_silent_silo_time_out_and_report_whether_they_were_sent()
    {
        FakeTimeProvider time = new();
        TaskCompletionSource sent = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ITopicGrain silent = Played.Of<ITopicGrain>((call, _) =>
            call.Name == nameof(ITopicGrain.ExecuteAsync) && sent.TrySetResult() ? new TaskCompletionSource<TopicResult[]?>().Task : Task.CompletedTask);
        IRemoteTopicSession session = new GrainTopicSession(silent);
        using RemoteTopicBus bus = new(() => Task.FromResult(session), TimeSpan.FromSeconds(1), time);
        Task inFlight = bus.PublishAsync([1], [1]).AsTask();
        await sent.Task.WaitAsync(Limit);
        Task queued = bus.PublishAsync([1], [2]).AsTask();

        // The clock stays below the time for which the session waits for its silo.
        for (int step = 0; step < 100 && !(inFlight.IsCompleted && queued.IsCompleted); step++)
        {
            time.Advance(TimeSpan.FromMilliseconds(100));
            await Task.WhenAny(queued, Task.Delay(step < 10 ? 0 : 200));
        }

        await Assert.ThrowsAsync<GridIndeterminateException>(() => inFlight.WaitAsync(Limit));
        await Assert.ThrowsAsync<GridUnavailableException>(() => queued.WaitAsync(Limit));
    }
}
