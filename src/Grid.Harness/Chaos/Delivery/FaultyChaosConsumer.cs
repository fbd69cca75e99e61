using Microsoft.Extensions.Hosting;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Harness.Chaos.Delivery;

internal interface IFaultyChaosConsumer : IGrainWithStringKey;

/// <summary>A second subscriber of the checked streams, which must not disturb the first. The stream's key selects its fault.</summary>
[ImplicitStreamSubscription(ChaosEvents.ImplicitNamespace)]
internal sealed class FaultyChaosConsumer(IHostApplicationLifetime host) : Grain, IFaultyChaosConsumer, IStreamSubscriptionObserver
{
    private const int FaultInterval = 100;

    private enum Fault
    {
        Hangs,
        FailsToActivate,
        NeverResumes,
        Rewinds,
        Republishes,
    }

    private Fault Kind => (Fault)(this.GetPrimaryKeyString().Sum(static letter => letter) % Enum.GetValues<Fault>().Length);

    public override Task OnActivateAsync(CancellationToken cancellationToken) =>
        Kind == Fault.FailsToActivate ? throw new InvalidOperationException("This activation fails on purpose.") : Task.CompletedTask;

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory)
    {
        StreamSubscriptionHandle<NumberedItem> handle = handleFactory.Create<NumberedItem>();
        StreamSequenceToken? previous = null;
        long rewoundAt = 0;
        return Kind == Fault.NeverResumes ? Task.CompletedTask : handle.ResumeAsync(HandleAsync);

        async Task HandleAsync(NumberedItem item, StreamSequenceToken? token)
        {
            if (Kind == Fault.Hangs)
            {
                await Task.Delay(Timeout.Infinite, host.ApplicationStopping);
            }
            else if (Kind == Fault.Republishes)
            {
                await this.GetStreamProvider(ChaosEvents.Provider).GetStream<NumberedItem>("chaos-echo", item.Producer).OnNextAsync(item);
            }
            else if (item.Number >= rewoundAt + FaultInterval)
            {
                rewoundAt = item.Number;
                await handle.ResumeAsync(HandleAsync, previous);
            }

            previous = token;
        }
    }
}
