using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Operations;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests concurrent requests to create the same missing value.</summary>
public sealed class PendingFactoryCallTests
{
    private static readonly (string, string) Place = ("k", "a");

    private readonly PendingFactoryCalls _factoryCalls = new();
    private readonly TaskCompletionSource _release = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _made;
    private string? _stored;

    [Fact]
    public async Task One_caller_creates_the_value_and_the_others_get_it()
    {
        Task<GetOrAddResult<string>>[] calls = [.. Enumerable.Range(0, 50).Select(_ => GetAsync())];
        _release.SetResult();
        GetOrAddResult<string>[] results = await Task.WhenAll(calls);
        Assert.Equal(1, _made);
        Assert.All(results, static result => Assert.Equal("value 1", result.Value));
        Assert.Single(results, static result => result.Added);

        // A late caller that checked before the value existed.
        Assert.Equal("value 1", (await GetAsync()).Value);
        Assert.Equal(1, _made);
    }

    [Fact]
    public async Task A_factory_exception_reaches_all_waiters_and_the_next_caller_retries()
    {
        Task<GetOrAddResult<string>>[] calls = [.. Enumerable.Range(0, 5).Select(_ => GetAsync(fails: true))];
        _release.SetResult();
        foreach (Task call in calls)
            Assert.Equal("failed 1", (await Assert.ThrowsAsync<InvalidOperationException>(() => call)).Message);
        Assert.Equal("value 2", (await GetAsync()).Value);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task One_that_is_cancelled_does_not_cancel_the_others(int which)
    {
        using CancellationTokenSource cancel = new();
        Task<GetOrAddResult<string>>[] calls = [.. Enumerable.Range(0, 3).Select(i => GetAsync(token: i == which ? cancel.Token : default))];
        await cancel.CancelAsync();
        Assert.Equal(cancel.Token, (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => calls[which])).CancellationToken);
        _release.SetResult();
        foreach (Task<GetOrAddResult<string>> call in calls.Where((_, i) => i != which))
            Assert.Equal("value 1", (await call).Value);
        Assert.Equal(1, _made);
    }

    /// <summary>The resources that the factory used may have been disposed with the canceled caller.</summary>
    [Fact]
    public async Task A_factory_failure_after_cancellation_does_not_fail_other_callers()
    {
        using CancellationTokenSource cancel = new();
        Task<GetOrAddResult<string>> first = GetAsync(fails: true, cancel.Token);
        Task<GetOrAddResult<string>> second = GetAsync();
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        _release.SetResult();
        Assert.Equal("value 2", (await second).Value);
    }

    /// <summary>
    /// In a grain, a canceled call resumes only on a later turn, long after the same cancellation has failed its factory.
    /// </summary>
    [Fact]
    public async Task A_factory_that_observes_the_cancellation_before_its_caller_does_not_fail_the_others()
    {
        using CancellationTokenSource cancel = new();
        Turns turns = new();
        Task first = Task.CompletedTask;
        turns.Run(() => first = _factoryCalls.GetOrMakeAsync<string>(
            Place,
            Read,
            async _ =>
            {
                // Cancellation callbacks run in reverse order of registration.
                await Task.Yield();
                await new TaskCompletionSource().Task.WaitAsync(cancel.Token);
                return default;
            },
            cancel.Token).AsTask());
        turns.RunNext();
        Task<GetOrAddResult<string>> second = GetAsync();
        _release.SetResult();
        await cancel.CancelAsync();
        turns.RunNext();
        Assert.False(first.IsCompleted);
        Assert.Equal("value 1", (await second).Value);
        turns.RunNext();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
    }

    [Fact]
    public async Task The_factory_is_canceled_when_no_caller_waits()
    {
        using CancellationTokenSource cancel = new();
        Task<GetOrAddResult<string>>[] calls = [GetAsync(token: cancel.Token), GetAsync(token: cancel.Token)];
        await cancel.CancelAsync();
        foreach (Task call in calls)
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        _release.SetResult();
        Assert.Equal("value 2", (await GetAsync()).Value);
    }

    [Fact]
    public async Task A_factory_that_wants_its_own_key_does_not_wait_for_itself()
    {
        _release.SetResult();
        GetOrAddResult<string> result = await _factoryCalls.GetOrMakeAsync(
            Place, Read, async token => new((await GetAsync(token: token)).Value + " within", true, 1), TestContext.Current.CancellationToken);
        Assert.Equal("value 1 within", result.Value);
    }

    private Task<GetOrAddResult<string>> GetAsync(bool fails = false, CancellationToken token = default) => _factoryCalls.GetOrMakeAsync(
        Place,
        Read,
        async abandoned =>
        {
            int number = Interlocked.Increment(ref _made);
            await _release.Task.WaitAsync(abandoned);
            if (fails)
                throw new InvalidOperationException($"failed {number}");
            _stored = $"value {number}";
            return new GetOrAddResult<string>(_stored, true, 1);
        },
        token).AsTask();

    private ValueTask<GridEntry<string>> Read(CancellationToken token) => new(_stored is { } value ? new GridEntry<string>(true, value, 1, null) : default);

    /// <summary>Queues continuations and runs them one at a time on demand.</summary>
    private sealed class Turns : SynchronizationContext
    {
        private readonly ConcurrentQueue<(SendOrPostCallback Turn, object? State)> _turns = new();

        public override void Post(SendOrPostCallback d, object? state) => _turns.Enqueue((d, state));

        public void RunNext()
        {
            Assert.True(_turns.TryDequeue(out (SendOrPostCallback Turn, object? State) next));
            Run(() => next.Turn(next.State));
        }

        public void Run(Action work)
        {
            SynchronizationContext? before = Current;
            SetSynchronizationContext(this);
            try
            {
                work();
            }
            finally
            {
                SetSynchronizationContext(before);
            }
        }
    }
}
