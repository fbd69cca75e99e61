using System.Collections.Concurrent;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;

namespace Grid.DurableStreams.Delivery;

/// <summary>Removes the subscriptions that dead processes have left on streams without events, where no delivery would fail.</summary>
internal sealed class IdleClientCheck(DeliveryServices services, OwnedPartition partition)
{
    /// <summary>The number of consecutive checks that a client must miss.</summary>
    private const int MaxMisses = 3;

    private const int MaxConcurrentCalls = 32;

    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(20);

    private ConcurrentDictionary<Guid, int> _misses = new();

    private ProviderContext Context => services.Context;

    /// <summary>Runs until the token is canceled.</summary>
    public async Task RunAsync(CancellationToken token)
    {
        ParallelOptions options = new() { MaxDegreeOfParallelism = MaxConcurrentCalls, CancellationToken = token };
        while (true)
        {
            await Task.Delay(Interval, Context.Time, token).ConfigureAwait(false);
            ConcurrentDictionary<Guid, int> earlier = _misses;
            _misses = new();
            Subscription[] idle = partition.Table.GetIdleClients();
            await Parallel.ForEachAsync(idle, options, (one, stop) => CheckAsync(one, earlier.GetValueOrDefault(one.Id), stop))
                .ConfigureAwait(false);
        }
    }

    private async ValueTask CheckAsync(Subscription subscription, int earlierMisses, CancellationToken token)
    {
        if (await IsReachableAsync(subscription).WaitAsync(token).ConfigureAwait(false))
            return;
        _misses[subscription.Id] = earlierMisses + 1;
        if (earlierMisses + 1 < MaxMisses)
            return;
        await Context.RetryAsync("remove a subscription", () => partition.Store.Subscriptions.RemoveAsync(subscription, token), token)
            .ConfigureAwait(false);
        Context.Logger.ClientRemoved(subscription.Consumer, subscription.Stream);
    }

    /// <summary>Sends a delivery without events, which a client answers without calling its observer.</summary>
    private async Task<bool> IsReachableAsync(Subscription subscription)
    {
        EventDelivery probe = new()
        {
            Id = Random.Shared.NextInt64(),
            Provider = Context.Name,
            Stream = subscription.Stream,
            Subscription = subscription.Id,
            ReadThrough = default,
            RewoundAt = default,
            Events = [],
        };
        try
        {
            await services.Calls.DeliverAsync(subscription.Consumer, probe, isBehind: false).ConfigureAwait(false);
            return true;
        }
        catch (Exception failure)
        {
            // The application's call filters can reject the probe of a live client, because it has no request context.
            return failure is not TimeoutException && !Outages.FailedCall(failure);
        }
    }
}
