using Grid.Silo.Pairs;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the batching of calls to one silo. Each call completes on the test's signal.</summary>
public sealed class BatchedCallsTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly SemaphoreSlim _begun = new(0);
    private readonly List<string> _failures = [];
    private readonly BatchedCalls<string> _calls;
    private (string Silo, string[] Items, TaskCompletionSource End) _latest;

    public BatchedCallsTests() => _calls = new(
        silo => items =>
        {
            _latest = (silo, items, new(TaskCreationOptions.RunContinuationsAsynchronously));
            _begun.Release();
            return _latest.End.Task;
        },
        (silo, items, failure) => _failures.Add($"{silo}: {string.Join(' ', items)}: {failure.Message}"));

    public void Dispose() => _begun.Dispose();

    [Fact]
    public async Task The_next_call_carries_the_newest_item_of_each_shard()
    {
        _calls.Add("a", 1, "one");
        await BeginsAsync("one");
        _calls.Add("a", 1, "two");
        _calls.Add("a", 2, "other");
        _calls.Add("a", 1, "three");
        Assert.Equal(0, _begun.CurrentCount);

        _latest.End.SetResult();
        await BeginsAsync("three", "other");
        Assert.Empty(_failures);
    }

    [Fact]
    public async Task After_a_failed_call_the_next_one_is_sent()
    {
        _calls.Add("a", 1, "one");
        await BeginsAsync("one");
        _calls.Add("a", 1, "two");
        _latest.End.SetException(new TimeoutException("slow"));
        await BeginsAsync("two");
        Assert.Equal(["a: one: slow"], _failures);
    }

    private async Task BeginsAsync(params string[] items)
    {
        Assert.True(await _begun.WaitAsync(Limit, TestContext.Current.CancellationToken), "No call goes out.");
        Assert.Equal(("a", string.Join(' ', items)), (_latest.Silo, string.Join(' ', _latest.Items)));
    }
}
