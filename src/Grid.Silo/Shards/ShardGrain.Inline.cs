using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Requests;
using Grid.Silo.Time;
using Grid.Transport;

namespace Grid.Silo.Grains;

/// <content>
/// Runs the common steps on the thread that brings them: a batch, an acknowledgement, a grant, a tick, a completed disk flush. A turn
/// would cost more than the step. The copy's lock serializes these steps with the turns, and effects that need a turn are deferred to the
/// next one, in order.
/// </content>
internal sealed partial class ShardGrain
{
    /// <summary>How long a script may keep a thread that other connections or copies need.</summary>
    private const int MaxInlineMs = 20;

    // The copy's lock guards these fields.
    private readonly Queue<Action> _deferred = new();
    private long _inlineSinceMs;
    private bool _isInline;
    private bool _hasSentInline;

    /// <summary>An exception thrown outside a turn, which ends the term on the next turn.</summary>
    private Exception? _defect;

    private bool TryExecute(ReplyToken token, PooledBuffer request) => TryInline(
        (Token: token, Request: request),
        static (grain, primary, batch, now) =>
        {
            grain.ExecuteInline(primary, batch.Token, batch.Request, now);
            return true;
        });

    private bool TryAcknowledge(AcknowledgeCall acknowledgement) => TryInline(
        acknowledgement,
        static (grain, primary, call, now) => grain._awaited.IsEmpty && primary.TryAcknowledge(call.ToAcknowledgement(), now));

    private bool TryTick()
    {
        if (!TryInline(cluster, static (_, primary, cluster, now) => primary.IsSteady && cluster.TryTick(primary, now)))
            return false;
        disk.KeepUp(_hosted!);
        return true;
    }

    private void ExecuteInline(ShardPrimary primary, ReplyToken token, PooledBuffer request, Instant now)
    {
        // Only a thread that is reading a connection starts the shared disk flush afterward.
        _isGathered = FlushScope.IsActive;
        try
        {
            if (RequestHeader.ReadCount(request.Span) > token.MaxPrefetchedOperations)
            {
                primary.Expect(request);
                primary.EndExpecting();
            }

            Execute(primary, token, request, now);
            primary.Flush(now);
        }
        catch
        {
            token.Complete(ReplyHeader.Refusal(BatchStatus.Indeterminate, 0, $"Shard {_shard} failed during the request."), operations, _shard);
            throw;
        }
        finally
        {
            _isGathered = false;
        }
    }

    /// <summary>Runs a step on the calling thread without waiting for the copy's lock.</summary>
    /// <returns>False if the shard is busy or the step declined; the caller then leaves the step to a turn.</returns>
    private bool TryInline<T>(T argument, Func<ShardGrain, ShardPrimary, T, Instant, bool> step)
    {
        if (_hosted is not { } hosted || hosted.Copy.Gate is not { IsHeldByCurrentThread: false } gate || !gate.TryEnter())
            return false;
        bool hasSent;
        try
        {
            if (_defect is not null || _deferred.Count > 0 || _primary is not { IsDown: false } primary)
                return false;
            Instant now = time.Now;
            (_isInline, _inlineSinceMs) = (true, now.MonotonicMs);
            if (!step(this, primary, argument, now))
                return false;
            ReportSent(primary, now);
            _wakes!.Rests = primary.Rests;
        }
        catch (Exception defect)
        {
            _defect = defect;
            RequestTurn();
        }
        finally
        {
            (hasSent, _hasSentInline, _isInline) = (_hasSentInline, false, false);
            gate.Exit();
        }

        if (hasSent && !FlushScope.TryDefer(_streams!.Calls))
            _streams.Calls.Flush();
        return true;
    }

    /// <summary>Makes a slow script start over in a turn. Its batch waits until the tick that this schedules.</summary>
    private bool MustYield()
    {
        if (!_isInline || time.Now.MonotonicMs - _inlineSinceMs < MaxInlineMs)
            return false;
        OnTurn(() => _wakes!.Wake());
        return true;
    }

    /// <summary>Executes an effect that needs a turn: immediately if this is one, and otherwise at the start of the next.</summary>
    private void OnTurn(Action effect)
    {
        if (!_isInline)
        {
            effect();
            return;
        }

        _deferred.Enqueue(effect);
        if (_deferred.Count == 1)
            RequestTurn();
    }

    private void RunDeferredEffects()
    {
        while (_deferred.TryDequeue(out Action? effect))
            effect();
    }

    private void RequestTurn() => Post(() => Run(static (_, _, _) => { }, 0));
}
