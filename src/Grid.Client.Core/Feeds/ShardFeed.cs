using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Feeds;

/// <summary>Long-polls one shard for changes on behalf of its readers that have buffer space.</summary>
/// <remarks>
/// Thread-safe. The reply to a superseded or timed-out poll is ignored. The next poll uses the same positions, so no change is delivered
/// twice.
/// </remarks>
internal sealed class ShardFeed(OperationDispatcher dispatcher, int shard, int shardCount, ulong client, int pauseMs, FeedRetries retries)
    : IThreadPoolWorkItem
{
    /// <summary>How long a shard holds a poll that finds no changes.</summary>
    public const int WaitMs = 2000;

    private const int LateMs = 1000;

    /// <summary>After this many consecutive failures the outage is longer than a takeover, so polling slows to the idle rate.</summary>
    private const int OutageFailures = 30;

    /// <summary>A response that is due this soon is requested now, because a long poll would be replaced almost at once.</summary>
    private const int MinHoldMs = 20;

    private readonly Lock _lock = new();
    private readonly List<IShardSubscriber> _readers = [];
    private TaskCompletionSource _activity = new();
    private bool _runs;
    private long _receivedAtMs;

    /// <summary>The number of readers.</summary>
    public int Count
    {
        get
        {
            lock (_lock)
                return _readers.Count;
        }
    }

    public void Add(IShardSubscriber reader)
    {
        lock (_lock)
        {
            // Check under the lock: disposal sets the flag before it takes the lock to fail the existing readers.
            ObjectDisposedException.ThrowIf(dispatcher.IsClosed, typeof(IGrid));
            _readers.Add(reader);
            _activity.TrySetResult();
            if (_runs)
                return;
            _runs = true;
            _receivedAtMs = dispatcher.Clock.NowMs;
        }

        // Do not capture the caller's context, because the loop outlives the first reader.
        dispatcher.Work.Queue(this);
    }

    public void Remove(IShardSubscriber reader)
    {
        lock (_lock)
        {
            if (_readers.Remove(reader) && _readers.Count == 0)
                _activity.TrySetResult();
        }
    }

    /// <summary>Restarts the poll, for example to include a reader that has buffer space again.</summary>
    public void SignalActivity()
    {
        lock (_lock)
            _activity.TrySetResult();
    }

    /// <summary>Fails all readers when the client is disposed.</summary>
    public void Close()
    {
        IShardSubscriber[] all;
        lock (_lock)
            all = [.. _readers];
        Fail(all, new ObjectDisposedException(typeof(IGrid).FullName));
    }

    void IThreadPoolWorkItem.Execute() => _ = RunAsync();

    private async Task RunAsync()
    {
        int failures = 0;
        List<IShardSubscriber> asking = [];
        PollMerger merger = new();
        while (TryBegin(asking, out Task activity))
        {
            // Disposal closes only the current feeds. A feed of a previous cluster must close itself.
            if (dispatcher.IsClosed)
            {
                Close();
                continue;
            }

            if (asking.Count == 0)
            {
                await new QueuedResumption(activity, dispatcher.Work);
                continue;
            }

            bool isWell;
            try
            {
                isWell = await AskAsync(asking, merger, activity).ConfigureAwait(false);
            }
            catch (Exception internalError) when (internalError is not OutOfMemoryException)
            {
                string message = $"Failed to read the changes of shard {shard}: {internalError.Message}";
                Fail(asking, new GridException(message, internalError) { Shard = shard });
                isWell = true;
            }

            failures = isWell ? 0 : failures + 1;
            if (isWell)
                continue;
            do
            {
                ReportSilence(asking);
                await Task.Delay(PauseAfter(failures), dispatcher.Clock.Time).ConfigureAwait(false);
            }
            while (MustWaitForTurn());
        }
    }

    private bool MustWaitForTurn()
    {
        long nowMs = dispatcher.Clock.NowMs;
        return nowMs - Volatile.Read(ref _receivedAtMs) >= FeedRetries.MaxSilenceMs
            && Count > 0 && !dispatcher.IsClosed && !retries.TryTakeTurn(nowMs);
    }

    /// <summary>Gets the readers that have buffer space. Returns false if the feed has no readers.</summary>
    private bool TryBegin(List<IShardSubscriber> asking, out Task activity)
    {
        lock (_lock)
        {
            _runs = _readers.Count > 0;
            asking.Clear();
            asking.AddRange(_readers.Where(static reader => reader.WantsMore));
            _activity = new TaskCompletionSource();
            activity = _activity.Task;
            return _runs;
        }
    }

    /// <returns>False if the poll failed and must be retried after a delay.</returns>
    private async Task<bool> AskAsync(List<IShardSubscriber> asking, PollMerger merger, Task activity)
    {
        KeyspaceRouting routing = dispatcher.Routing;
        if (asking.Exists(reader => reader.TryLeave(routing, dispatcher.ShardCount)))
            return true;

        // The client keeps the time, because an idle shard checks its polls only a few times per second.
        long dueInMs = asking.Min(static reader => reader.ResponseDueInMs);
        bool isUrgent = dueInMs < MinHoldMs, endsWhenDue = !isUrgent && dueInMs < WaitMs + LateMs;
        TimeSpan timeout = TimeSpan.FromMilliseconds(endsWhenDue ? dueInMs : WaitMs + LateMs);
        List<IShardPoll> polls = merger.Merge(asking);
        Task<PooledBuffer> call = SendAsync(Write(polls, routing.Version, isUrgent));
        await new QueuedResumption(Task.WhenAny(call, activity).WaitAsync(timeout, dispatcher.Clock.Time), dispatcher.Work);
        if (!call.IsCompleted)
        {
            _ = call.ContinueWith(
                static late => Drop(late), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
            return activity.IsCompleted || endsWhenDue;
        }

        // Retry after any transport failure. Readers learn of a long outage through silence notifications.
        if (!call.IsCompletedSuccessfully)
        {
            if (call.Exception?.InnerException is GridAccessDeniedException { IsPermanent: true } rejectedLogin)
                Fail(asking, rejectedLogin);
            return false;
        }

        PooledBuffer reply = await call.ConfigureAwait(false);
        retries.OnResponse(dispatcher.Clock.NowMs);
        try
        {
            if (!Read(reply.Span, asking, polls))
                return false;
        }
        finally
        {
            reply.ReleaseReceived();
        }

        if (pauseMs > 0)
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), dispatcher.Clock.Time).ConfigureAwait(false);
        return true;
    }

    private async Task<PooledBuffer> SendAsync(PooledBuffer request)
    {
        PooledBuffer reply = await dispatcher.Router.ExecuteAsync(shard, request).ConfigureAwait(false);

        // Release only after a reply. Until then the transport may still be reading the buffer.
        request.Release();
        return reply;
    }

    private static void Drop(Task<PooledBuffer> late)
    {
        if (late.IsCompletedSuccessfully)
            late.Result.ReleaseReceived();
        else
            _ = late.Exception;
    }

    private PooledBuffer Write(List<IShardPoll> polls, long routingVersion, bool isUrgent)
    {
        PooledBuffer request = PooledBuffer.Rent(256);
        new RequestHeader(shard, client, 0, 0, 0, WaitMs, WriteDurability.Replicated, Committed: false)
        {
            ShardCount = shardCount,
            RoutingVersion = routingVersion,
        }.Write(request);
        OperationWriter writer = new(request);
        foreach (IShardPoll poll in polls)
            writer.Write(poll.Keyspace, poll.BeginPoll(isUrgent));
        RequestHeader.PatchCount(request, writer.Count);
        return request;
    }

    private bool Read(ReadOnlySpan<byte> reply, List<IShardSubscriber> asking, List<IShardPoll> polls)
    {
        ReplyHeader header = ReplyHeader.Read(reply);
        switch (header.Status)
        {
            case BatchStatus.Ok:
                break;
            case BatchStatus.Malformed:
                Fail(asking, new GridException($"Shard {shard} cannot serve a change feed: {ReplyHeader.ReadMessage(reply)}")
                { Shard = shard });
                return true;
            case BatchStatus.ShardCountChanged:
                dispatcher.Cluster.ScheduleCheck(isSure: true);
                Fail(asking, new GridUnavailableException(
                    "The cluster was re-created with a different shard count, so the change feed cannot continue. " +
                    "Start a new watch and reload any cached data.")
                { Shard = shard });
                return true;
            default:
                return false;
        }

        Volatile.Write(ref _receivedAtMs, dispatcher.Clock.NowMs);
        SpanReader results = new(reply[ReplyHeader.Length..]);
        bool isRoutingCurrent = true;
        foreach (IShardPoll poll in polls)
        {
            OperationResult result = OperationResult.Read(ref results);
            if (result.Status == OperationStatus.RoutingChanged)
            {
                isRoutingCurrent = false;
                dispatcher.Rerouting.ScheduleRefresh();
                continue;
            }

            if (result.Status != OperationStatus.Ok)
            {
                string grants = $"'{poll.Keyspace}=scan', and 'read' too if it returns values";
                Fail(
                    poll is SharedPoll shared ? shared.Readers : [(IShardSubscriber)poll],
                    GridAccessDeniedException.ForGrant($"watch keyspace '{poll.Keyspace}'", grants, poll.Keyspace, shard));
                continue;
            }

            poll.EndPoll(result);
        }

        return isRoutingCurrent;
    }

    /// <summary>Removes readers and ends their enumerations with an exception.</summary>
    private void Fail(IReadOnlyList<IShardSubscriber> readers, Exception reason)
    {
        foreach (IShardSubscriber reader in readers)
        {
            Remove(reader);
            reader.Fail(reason);
        }
    }

    private void ReportSilence(List<IShardSubscriber> asking)
    {
        foreach (IShardSubscriber reader in asking)
            reader.ReportSilence(Volatile.Read(ref _receivedAtMs), dispatcher.Clock.NowMs);
    }

    private TimeSpan PauseAfter(int failures)
    {
        // Back off further in a long outage, because every shard has its own loop and each failure has a cost.
        double most = Math.Max(dispatcher.Options.RetryDelayMax.TotalMilliseconds, failures > OutageFailures ? WaitMs : 0);
        Backoff backoff = new(dispatcher.Options.RetryDelayMin * 2, TimeSpan.FromMilliseconds(most));
        TimeSpan pause = backoff.GetDelay(failures, dispatcher.NextJitter());
        return TimeSpan.FromMilliseconds(Math.Max(1, pause.TotalMilliseconds));
    }
}
