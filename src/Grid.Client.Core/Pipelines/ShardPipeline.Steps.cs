using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <content>What follows each step under the lock.</content>
internal sealed partial class ShardPipeline
{
    private void RetryDeferred()
    {
        bool pump;
        lock (_lock)
        {
            _parking.OnTimer();
            pump = EndStep();
        }

        QueuePumpIf(pump);
    }

    private void QueuePumpIf(bool pump)
    {
        if (pump)
            _dispatcher.Work.QueueShort(this);
    }

    private bool EndAttemptStep()
    {
        if (_state.Epoch.IsRenumbering)
            Renumbering.TryComplete(_state, _dispatcher.Clock.NowMs);
        SettleKeys();
        return EndStep();
    }

    private void Track(PendingOperation operation, in Operation data, long number)
    {
        if (_dispatcher.ReadsLocally)
            Keys.Add(operation, data, number);
        else
            Keys.AddUnknown(number);
    }

    private void SettleKeys()
    {
        // The numbers that are reserved for direct reads are below those of all batches.
        if (!_gate.AwaitsReads)
            Keys.Settle(_state, isUncertain: !_parking.IsEmpty || _state.Window.HasAbandonedWrite || _phase != Phase.Active);
    }

    /// <summary>Queues the completion of the calls that have failed. Returns true if the caller must pump after releasing the lock.</summary>
    private bool EndStep()
    {
        _state.TakeFailed()?.StartElsewhere();
        if (_earlier.TryEndWait(_gate.AwaitsReads))
            _crossShard.Wake(Slot);
        return !_isPumping && (_isPumping = MaySend && _sender.HasWork);
    }

    private void OpenGateIfIdle()
    {
        if (!_state.HasBatches && _state.Window.IsLatestAnswered && _phase == Phase.Active && _parking.IsEmpty)
            _gate.TryOpen();
    }
}
