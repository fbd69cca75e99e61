using System.Threading.Channels;
using Grid.DurableStreams;
using Grid.DurableStreams.Delivery;
using Grid.DurableStreams.Provider;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.Serialization;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

public sealed class QuarantineTests
{
    private const int HangingCalls = 20;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, false, 2)]
    [InlineData(true, false, 0)]
    [InlineData(true, true, 21)]
    public async Task Hanging_suspects_delay_a_healthy_one_by_a_limited_time(bool areLastAttempts, bool isLastAttempt, double seconds)
    {
        await using InProcessGrid grid = new(configureClient: static client => client.Timeout = Until.Limit);
        await using ServiceProvider services = new ServiceCollection().AddLogging().AddSerializer().BuildServiceProvider();
        using CancellationTokenSource stop = new();
        SteppedTime time = new();
        ProviderContext context = new(services, grid, StreamApp.Events, new DurableStreamOptions());
        Quarantine quarantine = new(context, new SiloWatch(ScriptedCluster.Self, new ScriptedCluster()), time);
        for (int i = 0; i < HangingCalls; i++)
            _ = quarantine.RunAsync(static () => new TaskCompletionSource<int>().Task, areLastAttempts, stop.Token);

        Task<TimeSpan> healthy = quarantine.RunAsync(() => Task.FromResult(time.GetUtcNow() - time.Start), isLastAttempt, Token);
        for (int i = 0; i < HangingCalls && areLastAttempts == isLastAttempt; i++)
            await Until.OverAsync("the wait for the next turn", time.FireNextTimerAsync());

        Assert.Equal(seconds, (await healthy.WaitAsync(Until.Limit, Token)).TotalSeconds, tolerance: 0.5);
        await stop.CancelAsync();
    }

    private sealed class SteppedTime : FakeTimeProvider
    {
        private readonly Channel<TimeSpan> _delays = Channel.CreateUnbounded<TimeSpan>();

        public async Task FireNextTimerAsync() => Advance(await _delays.Reader.ReadAsync());

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            ITimer timer = base.CreateTimer(callback, state, dueTime, period);
            _delays.Writer.TryWrite(dueTime);
            return timer;
        }
    }
}
