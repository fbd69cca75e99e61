namespace Grid.DurableStreams.Consumers;

/// <summary>Answers the calls for a subscription outside a grain even while its handler runs, so silence means that it is gone.</summary>
/// <remarks>Orleans passes an observer one call at a time.</remarks>
internal sealed class ClientEndpoint(SubscriptionEndpoint endpoint) : IClientConsumer
{
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(5);
    private static readonly DeliveryResult Busy = DeliveryResult.Deferred with { Details = "The handler has not returned yet." };

    private Task<DeliveryResult> _running = Task.FromResult(default(DeliveryResult));

    public async Task<DeliveryResult> DeliverAsync(EventDelivery delivery)
    {
        if (!await HasFinishedAsync().ConfigureAwait(false))
            return Busy;

        // The handler may block its thread.
        _running = Task.Run(() => endpoint.DeliverAsync(delivery));
        return await HasFinishedAsync().ConfigureAwait(false) ? await _running.ConfigureAwait(false) : Busy;
    }

    private async ValueTask<bool> HasFinishedAsync()
    {
        await ((Task)_running).WaitAsync(ReplyTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _running.IsCompleted;
    }
}
