using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

public sealed class RequestContextTests
{
    [Fact]
    public async Task Events_with_different_contexts_share_calls_unless_a_filter_must_see_each()
    {
        await using StreamApp app = new() { OnlyTracesCalls = true };
        await app.StartAsync(partitions: 1);
        (IAsyncStream<int> stream, Probe filtered) = app.NewListener();
        (ISubscriberGrain grain, Probe plain) = app.NewSubscriber();
        await grain.SubscribeAsync(stream);
        ConcurrentQueue<long> eventsPerCall = new();
        IMeterFactory meters = app.Cluster.Silos[0].ServiceProvider.GetRequiredService<IMeterFactory>();
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Name == "grid.durable_stream.deliveries" && instrument.Meter.Scope == meters)
                listener.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, events, _, _) => eventsPerCall.Enqueue(events));
        listener.Start();
        TaskCompletionSource published = new();
        filtered.Handler = plain.Handler = _ => published.Task;
        string?[] tenants = [.. Enumerable.Range(0, 200).Select(static number => number % 3 == 0 ? null : $"filtered-{number}")];

        await Task.WhenAll(tenants.Select(PublishAsync));
        await app.UntilStatusAsync(StreamApp.Events, status => status.Lag == 2 * tenants.Length);
        published.SetResult();

        await plain.ExpectAsync([.. Enumerable.Range(0, tenants.Length)]);
        await filtered.ExpectAsync(plain.Numbers);
        Assert.Equal(tenants, plain.Events.Select(static one => (string?)one.Tenant));
        Assert.Equal(tenants.Select(static tenant => tenant?.ToUpperInvariant()), filtered.Events.Select(static one => (string?)one.Tenant));
        await app.UntilStatusAsync(StreamApp.Events, static status => status.Lag == 0);
        Assert.Contains(eventsPerCall, static events => events > 1);

        async Task PublishAsync(string? tenant, int number)
        {
            if (tenant is not null)
                RequestContext.Set("tenant", tenant);
            await stream.OnNextAsync(number);
        }
    }
}
