using Grid.Client.Operations;
using Grid.Formats.Operations;
using Grid.Transport;
using Grid.Transport.Telemetry;

namespace Grid.Client.Pipelines;

/// <content>Handles the outcomes of requests.</content>
internal sealed partial class ShardPipeline
{
    /// <summary>Handles the reply to an attempt, and adds the calls that it completes to <paramref name="continuations"/>.</summary>
    public void OnReply(Attempt attempt, ReadOnlySpan<byte> reply, ref IContinuations? continuations)
    {
        Batch batch = attempt.Batch;
        bool pump, hasResults, isLastUser;
        lock (_lock)
        {
            hasResults = _sender.EndAttempt(attempt, isBufferFree: true, ErrorOf(attempt, reply)) && _replies.OnReply(batch, reply);

            // The attempt's reference keeps an answered batch alive until its results are delivered.
            isLastUser = batch.Users == 1;
            if (hasResults)
                OpenGateIfIdle();
            else
                _state.Pool.Release(batch);
            pump = EndAttemptStep();
        }

        QueuePumpIf(pump);
        if (!hasResults)
            return;
        ResultDelivery.Deliver(_dispatcher, this, batch, reply, CompletionRun.In(ref continuations, _dispatcher.Work));
        if (isLastUser)
        {
            _state.Pool.ReleaseLast(batch);
            return;
        }

        lock (_lock)
            _state.Pool.Release(batch);
    }

    /// <summary>Handles an attempt that failed without a reply; see <see cref="IReplyReceiver.OnFault"/>.</summary>
    public void OnFault(Attempt attempt, Exception fault, bool wasSent)
    {
        Batch batch = attempt.Batch;
        bool pump;
        lock (_lock)
        {
            if (_sender.EndAttempt(attempt, isBufferFree: !wasSent, "not_answered"))
                _replies.OnFault(batch, fault, wasSent);
            _state.Pool.Release(batch);
            pump = EndAttemptStep();
        }

        QueuePumpIf(pump);
    }

    /// <inheritdoc cref="OverdueBatches.OnReply"/>
    public void OnInquiryEnded(Inquiry inquiry, ReplyHeader? reply)
    {
        bool pump;
        lock (_lock)
        {
            _overdue.OnReply(inquiry, reply);
            pump = EndAttemptStep();
        }

        QueuePumpIf(pump);
    }

    /// <summary>Returns the error type for the attempt's span, or null if there is no span or no error.</summary>
    private static string? ErrorOf(Attempt attempt, ReadOnlySpan<byte> reply) =>
        attempt.Span is not null && ReplyHeader.ReadStatus(reply) is not BatchStatus.Ok and var status ? GridAttributes.NameOf(status) : null;
}
