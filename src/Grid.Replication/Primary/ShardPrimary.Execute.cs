using Grid.Commands;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Replication.Primary;

/// <content>Admits and orders each client's requests, and passes them to <see cref="BatchExecutor"/>.</content>
public sealed partial class ShardPrimary
{
    private readonly ClientOrder _clients;
    private readonly BatchExecutor _executor;
    private readonly Watchers _watchers;
    private ShardKeyCheck? _keyCheck;

    /// <summary>The number of held batches of long polls.</summary>
    internal int WatchersWaiting => _watchers.Count;

    /// <inheritdoc cref="ShardKeyCheck.SharedPrefixes"/>
    internal SharedPrefixes SharedPrefixes => _keyCheck?.SharedPrefixes ?? new();

    /// <summary>Restricts the primary to the keys of its own shard. Until this is called, it accepts all keys.</summary>
    /// <param name="shardCount">The cluster's number of shards.</param>
    /// <param name="shardOf">Maps a key to its shard.</param>
    public void ServeOnlyOwnKeys(int shardCount, ShardOfKey shardOf) =>
        ServeOnlyOwnKeys(shardCount, shardOf, static () => KeyspaceRouting.Initial);

    /// <summary>Restricts the primary to its own keys under a routing that can change. The primary reads the routing for each batch.</summary>
    internal void ServeOnlyOwnKeys(int shardCount, ShardOfKey shardOf, Func<KeyspaceRouting> routing)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(shardCount, _copy.Shard);
        _term.Routing = routing;
        _keyCheck = new ShardKeyCheck(_term, shardCount, shardOf, routing);
        _executor.Commands.KeyCheck = _keyCheck;
    }

    /// <summary>The commands and permissions that the silo provides.</summary>
    internal CommandHost CommandHost
    {
        get => _executor.Commands.Host;
        set => _executor.Commands.Host = value;
    }

    /// <summary>Prefetches the index slots for <paramref name="request"/>. Changes no data and ignores a malformed request.</summary>
    public void Expect(PooledBuffer request) => _executor.Prefetcher.Expect(request);

    /// <summary>Prefetches the records for all requests passed to <see cref="Expect"/>. Call this just before executing them.</summary>
    public void EndExpecting() => _executor.Prefetcher.EndExpecting();

    /// <summary>Starts to prefetch what the shard knows of a client. It takes no lock, and any thread can call it.</summary>
    internal void PrefetchClientSlots(ulong client)
    {
        _clients.PrefetchSlot(client);
        _copy.Sessions.PrefetchSlot(client);
    }

    /// <summary>Continues <see cref="PrefetchClientSlots"/>, some time later.</summary>
    internal void PrefetchClient(ulong client)
    {
        _clients.PrefetchState(client);
        _copy.Sessions.PrefetchSession(client);
    }

    /// <summary>Executes a batch of operations. The reply is sent through <see cref="IPrimaryOutput.Reply"/>, now or later.</summary>
    /// <param name="token">Identifies the request to the output.</param>
    /// <param name="request">The request buffer. The primary retains it if the request has to wait.</param>
    /// <param name="now">The current time.</param>
    public void Execute(object token, PooledBuffer request, Instant now)
    {
        if (!IsStillPrimary())
        {
            _output.Reply(token, ReplyHeader.Refusal(BatchStatus.NotPrimary, 0, $"Shard {_copy.Shard} has another primary."));
            return;
        }

        try
        {
            RequestHeader header = RequestHeader.Read(request.Span, out int operations);
            if (header.Shard != _copy.Shard)
                throw new MalformedException($"A batch for shard {header.Shard} reached shard {_copy.Shard}.");
            if (_keyCheck is not null && _keyCheck.RefuseForeignKeys(token, request, header, operations))
                return;
            if (_keyCheck is not null && _keyCheck.RefuseUntilCurrent(token, request, header, operations))
                return;
            if (RepliesWaiting >= _term.Options.RepliesWaitingMax)
                _output.Reply(token, ReplyHeader.Refusal(
                    BatchStatus.Overloaded, _epoch, $"Shard {_copy.Shard} has {RepliesWaiting} replies waiting for a commit or its lease. Retry later."));
            else if (_executor.Waiting.IsFull)
                _output.Reply(token, ReplyHeader.Refusal(
                    BatchStatus.Overloaded, _epoch, $"Shard {_copy.Shard} has too many writes waiting for memory or for its replicas. Retry later."));
            else if (IsSealed || IsUnconfirmed(now))
                _held.Hold(token, request);
            else if (Watchers.AsksForChanges(request, header, operations))
                _watchers.Watch(token, request, header, operations, _keyCheck, now);
            else if (header.Number == 0)
                ExecuteBatch(token, request, header, operations, now);
            else if (header.Epoch != _epoch)
                _output.Reply(token, ReplyHeader.Refusal(BatchStatus.EpochChanged, _epoch, $"Shard {_copy.Shard} is in epoch {_epoch}.", Record.Mark));
            else if (_executor.RecordedReplies.MustWait(header))
                _output.Reply(token, ReplyHeader.Refusal(
                    BatchStatus.Overloaded, _epoch, $"Shard {_copy.Shard} is waiting for this client to receive its large replies. Retry later."));
            else
                ExecuteInOrder(token, request, header, operations, now);
        }
        catch (MalformedException malformed)
        {
            _output.Reply(token, ReplyHeader.Refusal(BatchStatus.Malformed, _epoch, malformed.Message));
        }
    }

    private void ExecuteInOrder(object token, PooledBuffer request, in RequestHeader header, int operations, Instant now)
    {
        switch (_clients.Offer(header, token, request, now.MonotonicMs))
        {
            case OrderVerdict.Execute:
                ExecuteBatch(token, request, header, operations, now);
                break;
            case OrderVerdict.Stale when header.WantsProgress && _executor.Waiting.FindCurrent(header) is { } current:
                _output.Reply(token, ReplyHeader.Refusal(BatchStatus.Indeterminate, _epoch, "The batch is still running.", current));
                break;
            case OrderVerdict.Stale:
                OnDuplicate(new DuplicateBatch(header.Client, header.Number, token, StaleRefusal()));
                break;
            case OrderVerdict.Crowded:
                _output.Reply(token, ReplyHeader.Refusal(
                    BatchStatus.Overloaded, _epoch, $"Shard {_copy.Shard} has reached its limit of {_term.Options.ClientsMax} clients. Retry later."));
                break;
            case OrderVerdict.Resend:
                ReplyResend(token, _clients.NextOf(header.Client));
                break;
        }

        while (_clients.TryTakeNext(header.Client, out ClientOrder.KeptBatch kept, out bool stale))
        {
            try
            {
                if (stale)
                    ReplyStale(kept.Token);
                else
                    ExecuteBatch(kept.Token, kept.Request, RequestHeader.Read(kept.Request.Span, out int count), count, now);
            }
            catch (MalformedException malformed)
            {
                _output.Reply(kept.Token, ReplyHeader.Refusal(BatchStatus.Malformed, _epoch, malformed.Message));
            }
            finally
            {
                kept.Request.Release();
            }
        }
    }

    /// <summary>Returns the age of the oldest gap in any client's batches.</summary>
    internal long OldestHoleMs(Instant now) => _clients.OldestHoleMs(now.MonotonicMs);

    /// <summary>The largest number of batches that any client has buffered after a gap.</summary>
    internal int BatchesKeptMost => _clients.KeptMost;

    private void ReleaseResults(Instant now)
    {
        long end = LogEnd;
        if (!IsSealed)
            _executor.Retained.Tick(now.MonotonicMs);
        if (LogEnd == end)
            return;
        AdvanceCommitted(now);
        Flush(now);
    }

    private void AnswerHoles(Instant now) => _clients.RefuseOverdue(now.MonotonicMs, ReplyResend);

    private void ReplyResend(object token, long next) =>
        _output.Reply(token, ReplyHeader.Refusal(BatchStatus.ResendFrom, _epoch, $"Batches from {next} on are missing.", next));

    private void OnDuplicate(DuplicateBatch duplicate)
    {
        if (_executor.Waiting.HasYielded(duplicate.Client))
            _executor.Waiting.AddDuplicate(duplicate);
        else if (!Transactions.Calls.TryHold(duplicate))
            duplicate.Reject(_term);
    }

    private void ReplyStale(object token) => _output.Reply(token, StaleRefusal());

    private PooledBuffer StaleRefusal() => ReplyHeader.Refusal(
        BatchStatus.Indeterminate, _epoch, "A batch with this number was already received or was abandoned by its client; it is not applied again.");

    private void ExecuteBatch(object token, PooledBuffer request, in RequestHeader header, int operations, Instant now)
    {
        _executor.ExecuteBatch(token, request, header, operations, now);
        if (_term.Locks.IsInUse || Stores.IsDue)
            Transactions.Continue(now);
        AdvanceCommitted(now);
    }
}
