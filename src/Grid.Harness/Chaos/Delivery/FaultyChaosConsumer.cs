using Grid.Harness.Processes;
using Microsoft.Extensions.Hosting;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Harness.Chaos.Delivery;

internal interface IFaultyChaosConsumer : IGrainWithStringKey;

internal interface INewerChaosConsumer : IGrainWithStringKey;

/// <summary>A second subscriber of the checked streams, which must not disturb the first. The stream's key selects its fault.</summary>
[ImplicitStreamSubscription(ChaosEvents.ImplicitNamespace)]
internal sealed class FaultyChaosConsumer(DeliveryLog log, ConsumerSignals signals, IHostApplicationLifetime host)
    : Grain, IFaultyChaosConsumer, IStreamSubscriptionObserver
{
    private const int RewindInterval = 20;

    private StreamSubscriptionHandle<NumberedItem>? _handle;
    private StreamSequenceToken? _previous;
    private long _rewoundAt;
    private NumberedItem? _awaited;

    private ConsumerFault? Fault => FaultyStreams.FaultOf(this.GetPrimaryKeyString());

    private bool IsRepaired => signals.IsRepaired(this.GetPrimaryKeyString());

    public override Task OnActivateAsync(CancellationToken cancellationToken) => Fault == ConsumerFault.FailsToActivate && !IsRepaired
        ? throw new InvalidOperationException("This activation fails on purpose.")
        : Task.CompletedTask;

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory)
    {
        _handle = handleFactory.Create<NumberedItem>();
        return Fault == ConsumerFault.NeverResumes && !IsRepaired ? Task.CompletedTask : _handle.ResumeAsync(HandleAsync);
    }

    private Task HandleAsync(NumberedItem item, StreamSequenceToken? token) => Fault switch
    {
        ConsumerFault.Hangs => HangAsync(item),
        ConsumerFault.Rewinds => RewindAsync(item, token),
        ConsumerFault.Republishes => RepublishAsync(FaultyStreams.RecordOf(item)),
        ConsumerFault.Crashes when FaultyStreams.IsPoison(item.Number) => CrashAsync(),
        ConsumerFault.Crashes or ConsumerFault.FailsToActivate or ConsumerFault.NeverResumes => FaultyStreams.RecordAsync(log, item),
        _ => Task.CompletedTask,
    };

    private async Task HangAsync(NumberedItem item)
    {
        await UntilAsync(() => IsRepaired);
        await FaultyStreams.RecordAsync(log, item);
    }

    private async Task RewindAsync(NumberedItem item, StreamSequenceToken? token)
    {
        if (item.Number >= _rewoundAt + RewindInterval && _previous is not null)
        {
            // The item is recorded only when the rewind delivers it again.
            _rewoundAt = item.Number;
            await _handle!.ResumeAsync(HandleAsync, OnRewindFailedAsync, _previous);
            _awaited = item;
            return;
        }

        _awaited = null;
        _previous = token;
        await FaultyStreams.RecordAsync(log, item);
    }

    /// <summary>The item has been delivered once, so a trim can overtake the rewind. That is correct only if the gap is reported.</summary>
    private Task OnRewindFailedAsync(Exception failure) =>
        failure is DataNotAvailableException && _awaited is { } item ? FaultyStreams.RecordAsync(log, item) : Task.CompletedTask;

    /// <summary>The healthy subscriber of the other stream records the item.</summary>
    private Task RepublishAsync(NumberedItem item) =>
        this.GetStreamProvider(ChaosEvents.Provider).GetStream<NumberedItem>(ChaosEvents.ImplicitNamespace, item.Producer).OnNextAsync(item);

    private async Task CrashAsync()
    {
        await UntilAsync(signals.TryTakeCrash);
        ProcessSignal.TrySend(Environment.ProcessId, ProcessSignal.Kill);
    }

    private async Task UntilAsync(Func<bool> condition)
    {
        while (!condition())
            await Task.Delay(ConsumerSignals.PollInterval, host.ApplicationStopping);
    }
}

/// <summary>The subscriber for <see cref="ConsumerFault.OtherVersion"/>. Its events must wait while its only silo is down.</summary>
[ImplicitStreamSubscription(ChaosEvents.ImplicitNamespace)]
internal sealed class NewerChaosConsumer(DeliveryLog log) : Grain, INewerChaosConsumer, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<NumberedItem>().ResumeAsync((item, _) =>
        FaultyStreams.FaultOf(item.Producer) == ConsumerFault.OtherVersion ? FaultyStreams.RecordAsync(log, item) : Task.CompletedTask);
}
