using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>Runs each scenario on Orleans' memory streams too, which shows that its expectation is Orleans' behavior.</summary>
[Collection(SharedStreamApp.Name)]
public sealed class MemoryStreamParityTests(StreamApp app)
{
    public static TheoryData<string> Providers => [StreamApp.Memory, StreamApp.Events];

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_call_filter_sees_and_changes_the_context_of_each_event(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        TaskCompletionSource published = new();
        probe.Handler = _ => published.Task;
        Random random = new(1);
        string?[] tenants = [.. Enumerable.Range(0, 30).Select(_ => random.Next(3) is > 0 and var tenant ? $"filtered-{tenant}" : null)];
        foreach ((int number, string? tenant) in tenants.Index())
        {
            RequestContext.Clear();
            if (tenant is not null)
                RequestContext.Set("tenant", tenant);
            await stream.OnNextAsync(number);
        }

        published.SetResult();
        await probe.ExpectAsync([.. Enumerable.Range(0, tenants.Length)]);
        Assert.Equal(tenants.Select(static tenant => tenant?.ToUpperInvariant()), probe.Events.Select(static one => (string?)one.Tenant));
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_failed_event_is_retried_before_the_next(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        probe.Handler = _ => probe.Attempts.Count == 1 ? throw new FormatException() : Task.CompletedTask;
        await stream.OnNextAsync(1);
        await stream.OnNextAsync(2);
        await app.RetryUntilAsync("both events have arrived", () => probe.Events.Count == 2);
        Assert.Equal([1, 1, 2], probe.Attempts);
        Assert.Empty(probe.Errors);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_republished_event_passes_a_hanging_consumer_with_its_context(string provider)
    {
        (IAsyncStream<int> stream, Probe forwarder) = app.NewListener(provider);
        (IAsyncStream<int> next, Probe probe) = app.NewListener(provider);
        TaskCompletionSource release = new();
        forwarder.Handler = number => Task.WhenAll(next.OnNextAsync(number), release.Task);
        RequestContext.Set("tenant", "ada");
        await stream.OnNextAsync(1);
        await probe.ExpectAsync(1);
        release.SetResult();
        Assert.Equal("ada", probe.Events.Single().Tenant);
    }

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_reactivated_implicit_subscriber_continues_after_its_token(string provider)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(provider);
        await stream.OnNextAsync(1);
        await probe.ExpectAsync(1);
        probe.Start = probe.TokenOf(1);
        await app.Cluster.Client.GetGrain<IListenerGrain>(stream.StreamId.GetKeyAsString()).DeactivateAsync();
        await stream.OnNextAsync(2);
        await probe.ExpectAsync(1, 2);
    }
}
