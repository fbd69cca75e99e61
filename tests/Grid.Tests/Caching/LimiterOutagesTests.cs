using Grid.Caching;
using Grid.Client;
using Grid.Client.Commands;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Caching;

public sealed class LimiterOutagesTests
{
    private static readonly RateLimitDecision Denied = new(IsGranted: false, 0, TimeSpan.FromSeconds(1));

    private readonly FakeTimeProvider _time = new();
    private readonly List<TaskCompletionSource<RateLimitDecision>> _sent = [];
    private readonly LimiterOutages _outages;

    public LimiterOutagesTests() => _outages = new LimiterOutages(_time);

    [Fact]
    public async Task During_an_outage_only_one_request_is_in_flight_and_limiting_resumes_with_its_response()
    {
        await FailAsync(shard: 0);
        Task<RateLimitDecision?> probe = SendAsync(0);
        Assert.Null(await SendAsync(0));
        _time.Advance(LimiterOutages.MaxProbeWait);
        Assert.Equal((null, null, 2), (await probe, await SendAsync(0), _sent.Count));

        await Task.Run(() => _sent[1].SetResult(Denied), TestContext.Current.CancellationToken);
        Assert.Equal(Denied, await RespondSlowlyAsync(0));
    }

    [Fact]
    public async Task A_probe_that_is_answered_in_time_gets_the_decision()
    {
        await FailAsync(shard: 0);
        await FailAsync(shard: 0);
        Task<RateLimitDecision?> probe = SendAsync(0);
        _sent[2].SetResult(Denied);
        Assert.Equal(Denied, await probe);
    }

    [Fact]
    public async Task Other_shards_keep_limiting_and_are_awaited_briefly_for_a_while()
    {
        await FailAsync(shard: 0);
        Task<RateLimitDecision?> healthy = SendAsync(1), silent = SendAsync(2);
        _sent[1].SetResult(Denied);
        Assert.Equal(Denied, await healthy);
        _time.Advance(LimiterOutages.MaxProbeWait);
        Assert.Equal((null, null, 3), (await silent, await SendAsync(2), _sent.Count));

        _time.Advance(LimiterOutages.SuspicionTime);
        Assert.Equal(Denied, await RespondSlowlyAsync(1));
    }

    private Task<RateLimitDecision?> SendAsync(int shard) => _outages.SendAsync(
        shard,
        _ =>
        {
            _sent.Add(new TaskCompletionSource<RateLimitDecision>());
            return new ValueTask<RateLimitDecision>(_sent[^1].Task);
        },
        CancellationToken.None).AsTask();

    private async Task FailAsync(int shard)
    {
        Task<RateLimitDecision?> request = SendAsync(shard);
        _sent[^1].SetException(new GridTimeoutException("No response."));
        Assert.Null(await request);
    }

    private Task<RateLimitDecision?> RespondSlowlyAsync(int shard)
    {
        Task<RateLimitDecision?> request = SendAsync(shard);
        _time.Advance(2 * LimiterOutages.MaxProbeWait);
        _sent[^1].SetResult(Denied);
        return request;
    }
}
