using System.Text;
using Grid.Client.Operations;
using Grid.Client.Routes;
using Grid.Formats;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// Finds out whether a command with an <see cref="IRecipient"/> has run, without ever running it. The result goes to the caller if it
/// still waits. Otherwise, popped elements are put back.
/// </summary>
/// <remarks>
/// Each lookup is a short call of its own, so that a shard that cannot confirm the outcome for a long time still gets the client's other
/// operations. One step runs at a time, so no lock is needed.
/// </remarks>
internal sealed class UnresolvedCommand : IThreadPoolWorkItem
{
    /// <summary>How long after its deadline a pop without a caller is still looked up, and how long its put-back is retried.</summary>
    private const int MaxOverdueMs = 10 * 60_000;

    /// <summary>How long after its deadline a call on several shards is still looked up, and holds back later calls on its keys.</summary>
    private const int MaxClaimedMs = 5000;

    private const int LookupTimeoutMs = 2000;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(50, 1000);

    private readonly OperationDispatcher _dispatcher;
    private readonly ShardPipeline _pipeline;
    private readonly string _keyspace;
    private readonly CallSettings _settings;
    private readonly (long Number, OperationFlags Flags, ulong Principal, byte[] Key, byte[] Command) _request;
    private readonly Action? _releaseClaim;
    private PendingOperation? _caller;
    private long _claimEndsAtMs = long.MaxValue;
    private long _endsAtMs;
    private int _failures;
    private ITimer? _pause;

    /// <summary>Takes over a call from its batch. The pipeline must not settle the operation's number before this object does.</summary>
    public UnresolvedCommand(OperationDispatcher dispatcher, ShardPipeline pipeline, PendingOperation caller, in Operation data)
    {
        _dispatcher = dispatcher;
        _pipeline = pipeline;
        _caller = caller;
        _keyspace = caller.Keyspace;
        _settings = caller.Settings;
        _request = (data.Number, data.Flags & ~OperationFlags.OnlyLookUp, data.Principal, data.Key.ToArray(), data.Value.ToArray());
        IsPop = PutBackCommand.IsPop(data.Value);
        _releaseClaim = (caller as CrossShardCall)?.KeepClaim();
    }

    private bool IsPop { get; }

    private int Shard => _pipeline.Shard;

    /// <summary>Starts the next lookup.</summary>
    public void Execute()
    {
        _pause?.Dispose();
        long now = _dispatcher.Clock.NowMs;
        if (_caller is { Recipient.Interest: not Interest.UntilResolved } caller && (now >= caller.DeadlineMs || IsCallerGone))
        {
            _claimEndsAtMs = _releaseClaim is null ? now : now + MaxClaimedMs;
            _endsAtMs = IsPop ? now + MaxOverdueMs : _claimEndsAtMs;
            FailCaller(PipelineErrors.Unresolved(caller, Shard, IsPop));
        }

        if (now >= _claimEndsAtMs)
            _releaseClaim?.Invoke();
        if (_caller is null && now >= _endsAtMs)
        {
            End($"the shard did not respond for {MaxOverdueMs / 60_000} minutes");
            return;
        }

        Lookup lookup = new(this);
        CallSettings settings = _settings with { TimeoutMs = LookupTimeoutMs };
        lookup.Begin(_dispatcher.Calls, _keyspace, OperationKind.WriteCommand, settings, null, default);
        Operation data = Describe(_request.Key, _request.Command) with { Number = _request.Number };
        data.Flags |= OperationFlags.OnlyLookUp;
        if (!_dispatcher.TryStartLookup(_pipeline, lookup, data))
            lookup.Refuse("the client was disposed of, or the cluster was re-created");
    }

    /// <summary>The reply to a move or a group read is delivered in any case, because its elements stay in the cluster.</summary>
    private bool IsCallerGone => IsPop && _caller?.Recipient!.Interest == Interest.Gone;

    private Operation Describe(byte[] key, byte[] command) =>
        new() { Kind = OperationKind.WriteCommand, Flags = _request.Flags, Principal = _request.Principal, Key = key, Value = command };

    private void OnNoResult()
    {
        _pause = _dispatcher.Clock.Time.CreateTimer(
            static self => ((UnresolvedCommand)self!).Execute(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _pause.Change(Backoff.GetDelay(++_failures), Timeout.InfiniteTimeSpan);
    }

    private void OnResult(in OperationResult result)
    {
        if (result.Status is not (OperationStatus.Ok or OperationStatus.Overtaken))
        {
            End($"the shard has no record of it ({result.Status})");
            return;
        }

        Settle();
        if (result.Status == OperationStatus.Overtaken)
        {
            if (_caller is not null)
                FailCaller(PipelineErrors.NotExecuted(_caller, Shard));
        }
        else if (_caller is { } caller && !IsCallerGone)
        {
            _caller = null;
            if (caller.Accept(0, Shard, result))
                CompletionRun.Queue(_dispatcher.Work, caller);
        }
        else
        {
            if (PutBackCommand.For(_request.Command, result.Value) is { } command)
                _ = PutBackAsync(command);
            if (_caller is not null)
                FailCaller(PipelineErrors.Unresolved(_caller, Shard, IsPop));
        }
    }

    /// <summary>Stops without knowing the outcome.</summary>
    private void End(string reason)
    {
        Settle();
        if (_caller is not null)
            FailCaller(PipelineErrors.Undecidable(_caller, Shard, reason, null));
        else if (IsPop)
            _dispatcher.OnElementsLost?.Invoke(_keyspace, $"the outcome of the pop is unknown, because {reason}");
    }

    private void Settle()
    {
        _pipeline.Settle(_request.Number);
        _releaseClaim?.Invoke();
    }

    private void FailCaller(GridException error)
    {
        PendingOperation caller = _caller!;
        _caller = null;
        if (caller.Fail(0, error))
            CompletionRun.Queue(_dispatcher.Work, caller);
    }

    /// <summary>Retries through outages and while the store is full. Those errors change nothing, so no element is duplicated.</summary>
    private async Task PutBackAsync(PutBackCommand command)
    {
        PutBackRecipient recipient = new(_dispatcher.Clock, _dispatcher.Clock.NowMs + MaxOverdueMs);
        for (int attempt = 1; ; attempt++)
        {
            (string? Text, bool IsTransient) error;
            try
            {
                string? text = await SendAsync(command, recipient).ConfigureAwait(false);
                error = (text, text?.StartsWith("OOM", StringComparison.Ordinal) == true);
            }
            catch (Exception failure) when (failure is GridException or ObjectDisposedException)
            {
                error = (failure.Message, failure is GridOverloadedException or GridException { IsOutage: true });
            }

            if (error.Text is null)
                return;
            if (!error.IsTransient || recipient.Interest != Interest.UntilResolved)
            {
                _dispatcher.OnElementsLost?.Invoke(_keyspace, error.Text);
                return;
            }

            await Task.Delay(Backoff.GetDelay(attempt), _dispatcher.Clock.Time).ConfigureAwait(false);
        }
    }

    /// <returns>The text of an error reply, or null.</returns>
    private ValueTask<string?> SendAsync(PutBackCommand command, IRecipient recipient)
    {
        var call = SingleOperation<string?>.Rent(
            _dispatcher.Calls, command.Keyspace ?? _keyspace, OperationKind.WriteCommand, _settings, ErrorOf, null, default, recipient);
        ValueTask<string?> task = call.Task;
        _dispatcher.Start(call, Describe(command.Key, command.Encoded) with { Scope = OperationScope.Key });
        return task;

        static string? ErrorOf(PendingOperation call, in OperationResult result) =>
            result.Value is [(byte)'-', .. var text] ? Encoding.UTF8.GetString(text).TrimEnd() : null;
    }

    /// <summary>Has a put-back with an unknown outcome looked up, so that it can be repeated if it has not run.</summary>
    private sealed class PutBackRecipient(MonotonicClock clock, long endsAtMs) : IRecipient
    {
        public Interest Interest => clock.NowMs < endsAtMs ? Interest.UntilResolved : Interest.UntilDeadline;
    }

    /// <summary>One request for the recorded result.</summary>
    internal sealed class Lookup(UnresolvedCommand owner) : PendingOperation
    {
        public override bool Accept(int index, int shard, in OperationResult result)
        {
            if (!TryClaim())
                return false;
            EndSpan(null);
            if (result.Status == OperationStatus.Overloaded)
                owner.OnNoResult();
            else
                owner.OnResult(result);
            return false;
        }

        public override bool Fail(int index, Exception error) => TryClaim();

        public override void Signal()
        {
            EndSpan(null);
            owner.OnNoResult();
        }

        /// <summary>Ends a lookup that cannot be started.</summary>
        public void Refuse(string reason)
        {
            EndSpan(null);
            owner.End(reason);
        }

        protected override void SetCancelled(OperationCanceledException error) =>
            throw new InvalidOperationException("A lookup has no token.");
    }
}
