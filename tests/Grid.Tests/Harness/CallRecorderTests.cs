using Grid.Harness.Chaos.Load;
using Grid.Histories;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Tests how a <c>grid chaos</c> caller records its calls.</summary>
public sealed class CallRecorderTests
{
    private static readonly HistoryOperation Asked = new()
    {
        Client = 0,
        CallUs = 0,
        Keyspace = "chaos",
        Key = "entry:2",
        Action = HistoryAction.Set,
        Value = "a",
        Outcome = HistoryOutcome.Done,
    };

    [Fact]
    public async Task A_call_that_does_not_end_is_in_the_history_since_others_may_be_shown_what_it_wrote()
    {
        HistoryClock clock = new();
        CallRecorder writer = new(1, clock), reader = new(2, clock);
        TaskCompletionSource<HistoryOperation> answer = new();
        Task<HistoryOperation> write = writer.CallAsync(Asked, _ => answer.Task);
        await reader.CallAsync(Asked with { Action = HistoryAction.Get, Value = "" }, static asked => Task.FromResult(asked with { Outcome = HistoryOutcome.Done, Found = "a" }));

        HistoryOperation hanging = Assert.Single(writer.Operations);
        Assert.Equal(HistoryOutcome.Unknown, hanging.Outcome);
        Assert.Null(hanging.ReturnUs);
        Assert.Equal(LinearizabilityVerdict.Linearizable, Verdict());

        answer.SetResult(hanging with { Outcome = HistoryOutcome.Done, Version = 7 });
        Assert.Same(await write, Assert.Single(writer.Operations));
        Assert.Null(writer.InFlight);
        Assert.Equal(LinearizabilityVerdict.Linearizable, Verdict());

        LinearizabilityVerdict Verdict() =>
            Assert.Single(LinearizabilityChecker.Check(new History(clock.OriginUnixMs, [.. writer.Operations, .. reader.Operations]))).Verdict;
    }

    /// <summary>A history captured while calls are in flight must include any write whose value a read has already returned.</summary>
    [Fact]
    public async Task Calls_in_flight_during_a_capture_are_recorded_as_unknown()
    {
        HistoryClock clock = new();
        CallRecorder writer = new(1, clock), reader = new(2, clock);
        TaskCompletionSource<HistoryOperation> answer = new();
        Task<HistoryOperation> write = writer.CallAsync(Asked, _ => answer.Task);
        HistoryOperation read = await reader.CallAsync(Asked with { Action = HistoryAction.Get, Value = "" }, static asked => Task.FromResult(asked with { Outcome = HistoryOutcome.Done, Found = "a" }));

        History history = MixedLoad.HistoryUntil(clock, Recorders());
        Assert.Equal([read], history.Operations.Where(static operation => operation.Outcome == HistoryOutcome.Done));
        Assert.Equal(LinearizabilityVerdict.Linearizable, Assert.Single(LinearizabilityChecker.Check(history)).Verdict);

        // The writer's reply arrives after the capture starts but before its recorder is read.
        IEnumerable<CallRecorder> Recorders()
        {
            yield return reader;
            long takenUs = clock.NowUs;
            SpinWait.SpinUntil(() => clock.NowUs > takenUs);
            answer.SetResult(Asked with { Client = 1, CallUs = writer.InFlight!.CallUs, Outcome = HistoryOutcome.Failed, Found = "b", Version = 7 });
            write.GetAwaiter().GetResult();
            yield return writer;
        }
    }
}
