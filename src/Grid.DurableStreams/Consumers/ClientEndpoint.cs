namespace Grid.DurableStreams.Consumers;

/// <summary>Answers the calls for a subscription outside a grain even while its handler runs, so silence means that it is gone.</summary>
/// <remarks>Orleans passes an observer one call at a time.</remarks>
internal sealed class ClientEndpoint(SubscriptionEndpoint endpoint) : IClientConsumer
{
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(5);
    private static readonly DeliveryResult Busy = DeliveryResult.Deferred with { Details = "The handler has not returned yet." };

    private Task<DeliveryResult> _running = Task.FromResult(default(DeliveryResult));

    /// <summary>The delivery of <see cref="_running"/>, until a reply has carried its result.</summary>
    private EventDelivery? _unreported;

    public async Task<DeliveryResult> DeliverAsync(EventDelivery delivery)
    {
        // A repeated call only collects the result. If it started the next slow handler, the sender would never see any progress.
        if (!RepeatsUnreported(delivery))
        {
            if (!await HasFinishedAsync().ConfigureAwait(false))
                return Busy;

            // The handler may block its thread.
            _running = Task.Run(() => endpoint.DeliverAsync(delivery));
            _unreported = delivery;
        }

        if (!await HasFinishedAsync().ConfigureAwait(false))
            return Busy;
        _unreported = null;
        return await _running.ConfigureAwait(false);
    }

    /// <summary>A result counts leading events, and a stream filter can select other ones for the repeated call.</summary>
    private bool RepeatsUnreported(EventDelivery delivery) =>
        _unreported?.Id == delivery.Id
        && _unreported.GetAllEvents().Zip(delivery.GetAllEvents()).All(static pair => pair.First.Position == pair.Second.Position);

    private async ValueTask<bool> HasFinishedAsync()
    {
        await ((Task)_running).WaitAsync(ReplyTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _running.IsCompleted;
    }
}
