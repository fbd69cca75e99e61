using Grid.Client.Operations;
using Grid.Client.Telemetry;
using Grid.Formats.Operations;
using Grid.Tests.Transport;
using Grid.Transport;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Checks when the requests of resumed callers are sent. Each caller starts one request.</summary>
public sealed class CompletionRunTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _steps = [];
    private readonly StepQueue _work;

    public CompletionRunTests() => _work = new StepQueue(_time);

    [Fact]
    public void The_requests_of_small_calls_are_sent_together_after_the_run()
    {
        Resume(calls: 3, operationsEach: 1);

        Assert.Equal(["resume 0", "resume 1", "resume 2", "send 0", "send 1", "send 2"], _steps);
    }

    [Fact]
    public void The_requests_of_large_calls_are_sent_while_later_callers_still_wait()
    {
        Resume(calls: 3, operationsEach: CompletionRun.OperationsPerSend / 2);

        Assert.Equal(["resume 0", "resume 1", "send 0", "send 1", "resume 2", "send 2"], _steps);
    }

    [Theory]
    [InlineData(OperationKind.Get, CompletionRun.OperationsPerSend)]
    [InlineData(OperationKind.Set, CompletionRun.OperationsPerSend)]
    [InlineData(OperationKind.ReadCommand, CompletionRun.CommandsPerSend)]
    [InlineData(OperationKind.WriteCommand, CompletionRun.CommandsPerSend)]
    public void The_number_of_callers_before_a_send_depends_on_the_kind(OperationKind kind, int expected)
    {
        Resume(calls: 2 * CompletionRun.OperationsPerSend, operationsEach: 1, kind);

        Assert.Equal(expected, _steps.IndexOf("send 0"));
    }

    [Fact]
    public void Short_work_never_runs_inside_other_short_work()
    {
        _work.QueueShort(new Step(() =>
        {
            _work.QueueShort(new Step(() => _steps.Add("second")));
            _work.RunShort();
            _steps.Add("first");
        }));
        _work.RunAll();

        Assert.Equal(["first", "second"], _steps);
    }

    [Theory]
    [InlineData(0, "resume 0, send 0, resume 1, send 1, resume 2, send 2")]
    [InlineData(1, "resume 0, resume 1, resume 2, send 0, send 1, send 2")]
    public void An_idle_thread_sends_before_the_last_caller_only_if_nothing_is_outstanding(int outstanding, string expected)
    {
        Resume(calls: 3, operationsEach: 1, outstanding: outstanding, afterEach: _work.ShortWork.Execute);

        Assert.Equal(expected, string.Join(", ", _steps));
    }

    [Fact]
    public void Slow_callers_hold_back_requests_only_for_a_limited_time()
    {
        Resume(calls: 5, operationsEach: 1, outstanding: 5, afterEach: () =>
        {
            _work.ShortWork.Execute();
            _time.Advance(ShortWork.MaxHold / 2);
        });

        Assert.Equal("send 0", _steps[3]);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void The_request_of_a_caller_that_blocks_is_sent_by_another_thread(int blockingCaller)
    {
        int resumed = 0;
        Resume(calls: 3, operationsEach: 1, outstanding: 3, afterEach: () =>
        {
            if (++resumed != blockingCaller)
                return;
            _work.RunAll();
            _steps.Add("unblocked");
        });

        Assert.Equal(7, _steps.Count);
        Assert.Equal("unblocked", _steps[^1]);
    }

    [Fact]
    public void The_callers_of_one_read_resume_on_the_queues_of_their_own_clients()
    {
        StepQueue port = new();
        IContinuations? continuations = null;
        CompletionRun.In(ref continuations, port).Add(new FinishedCall(1, () => _steps.Add("port 1")));
        CompletionRun.In(ref continuations, _work).Add(new FinishedCall(1, () => _steps.Add("application")));
        CompletionRun.In(ref continuations, port).Add(new FinishedCall(1, () => _steps.Add("port 2")));

        continuations!.StartElsewhere();

        port.RunAll();
        Assert.Equal(["port 1", "port 2"], _steps);
        _work.RunAll();
        Assert.Equal(["port 1", "port 2", "application"], _steps);
    }

    private void Resume(int calls, int operationsEach, OperationKind kind = OperationKind.Set, int outstanding = 0, Action? afterEach = null)
    {
        CompletionRun run = CompletionRun.Rent(_work);
        run.NoteOutstanding(outstanding);
        foreach (int call in Enumerable.Range(0, calls))
        {
            FinishedCall finished = new(operationsEach, () =>
            {
                _steps.Add($"resume {call}");
                _work.QueueSending(new Step(() => _steps.Add($"send {call}")));
                afterEach?.Invoke();
            });
            finished.Begin(new ClientCalls(_work, ClientMeter.Off), "test", kind, default, state: null, CancellationToken.None);
            run.Add(finished);
        }

        run.Start();
        _work.RunAll();
    }

    private sealed class Step(Action action) : IThreadPoolWorkItem
    {
        public void Execute() => action();
    }

    private sealed class FinishedCall(int operations, Action resume) : PendingOperation
    {
        public override int OperationCount => operations;

        public override bool Accept(int index, int shard, in OperationResult result) => throw new NotSupportedException();

        public override bool Fail(int index, Exception error) => throw new NotSupportedException();

        public override void Signal() => resume();

        protected override void SetCancelled(OperationCanceledException error) => throw new NotSupportedException();
    }
}
