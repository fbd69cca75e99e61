using Grid.Formats;
using Grid.Formats.Links;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Replica;

/// <summary>
/// A replica of one shard, as a deterministic state machine. Its inputs are stream items, responses and the current time, and its outputs
/// are calls to <see cref="IReplicaOutput"/>.
/// </summary>
/// <remarks>
/// <para>
/// The replica logs mutations strictly in order and acknowledges its contiguous log. It applies only committed mutations, because a log can
/// be truncated but applied data cannot. After any gap, corrupt item or unexpected item, it reattaches from its own position.
/// </para>
/// <para>A snapshot is loaded into a new copy, which is used only after it is fully verified, so a failed load is never visible.</para>
/// <para>This type owns the phase and its transitions. Its parts own the copies, the link, each kind of sync and the fault.</para>
/// <para>Not thread-safe. The caller serializes all calls and holds the lock of <see cref="Copy"/> during each.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class ShardReplica : IDisposable
{
    private readonly IEntropy _entropy;
    private readonly IReplicaOutput _output;
    private readonly ReplicaCopies _copies;
    private readonly SnapshotReceiver _snapshots;
    private readonly DeltaReceiver _deltas;
    private readonly CorruptionFault _fault;

    private ReplicaOptions _options;
    private IncomingLink _link;
    private UpkeepSchedule _upkeep;
    private long _attachAtMs;
    private int _failures;
    private long _followsSinceMs;
    private long _appliedAtMs;
    private long _tickedAtMs;
    private long _pausedAtMs = long.MinValue;
    private long? _appendedAtTick;
    private bool _hasUpkeep;

    /// <summary>Creates the replica for a copy. It attaches at the first <see cref="Tick"/> or <see cref="Follow"/>.</summary>
    /// <param name="copy">The silo's copy of the shard, empty or complete.</param>
    /// <param name="ownerToken">The caller's owner token for the copy.</param>
    /// <param name="lastAttach">The highest attach number that this silo has used for the shard.</param>
    /// <param name="options">The settings.</param>
    /// <param name="entropy">The source of randomness.</param>
    /// <param name="output">Receives the effects.</param>
    public ShardReplica(ShardCopy copy, long ownerToken, long lastAttach, ReplicaOptions options, IEntropy entropy, IReplicaOutput output)
    {
        _options = options;
        _entropy = entropy;
        _output = output;
        _copies = new ReplicaCopies(copy, ownerToken, entropy, output);
        _link = new IncomingLink(lastAttach, _copies, output);
        _snapshots = new SnapshotReceiver(_copies, output);
        _deltas = new DeltaReceiver(_copies, output);
        _fault = new CorruptionFault(output);
        _upkeep = new UpkeepSchedule(copy.Shard);
    }

    /// <summary>The silo's copy of the shard. A load replaces it.</summary>
    public ShardCopy Copy => _copies.Current;

    /// <summary>The owner token for <see cref="Copy"/>. A load replaces it.</summary>
    public long OwnerToken => _copies.OwnerToken;

    /// <summary>The replica's phase.</summary>
    public ReplicaPhase Phase { get; private set; }

    /// <summary>The number of the latest attach.</summary>
    public long AttachNumber => _link.Attach;

    /// <summary>The epoch of the current link, or 0 before its first item.</summary>
    public long EpochFollowed => _link.Epoch;

    /// <summary>Whether the copy can serve reads, because it is complete and all of its applied data is committed.</summary>
    public bool MayServe => Copy.State == CopyState.Complete && Copy.CommittedSeen >= Copy.Applied;

    /// <summary>
    /// Whether the replica is waiting for its sync, idle or only lightly written, so that <see cref="Tick"/> is needed only every
    /// <see cref="Ticks.RestMs"/>. Check this after every event.
    /// </summary>
    internal bool Rests => (IsLightlyWritten || IsQueued) && Ticks.LeavesRest(_options.ReplicaTimeoutMs);

    /// <summary>The negotiated traits of the current link.</summary>
    public LinkTraits Traits => _link.Traits;

    /// <summary>
    /// Whether three payloads in a row were corrupt. The replica then requests plaintext, and an operator should investigate. A successful
    /// plaintext sync does not clear the fault, because it says nothing about the cause. The fault clears after
    /// <see cref="ReplicaOptions.FaultedMs"/> of following without corruption, or when <see cref="ReplicaOptions.Capabilities"/> changes.
    /// </summary>
    public bool IsFaulted => _fault.IsActive;

    /// <summary>The error in the latest corrupt payload. Empty unless <see cref="IsFaulted"/> is true.</summary>
    public string Fault => _fault.Details;

    /// <summary>Handles a primary's request to attach now.</summary>
    /// <param name="endedAttach">The attach number of a link that the primary has closed, or 0 for none.</param>
    /// <param name="now">The current time.</param>
    public void Follow(long endedAttach, Instant now)
    {
        if (!Owns())
            return;
        if (Phase != ReplicaPhase.Detached && endedAttach == _link.Attach && endedAttach != 0)
        {
            _output.Report(ReplicaEvent.LinkEnded, $"the primary closed the link of attach {_link.Attach}");
            DropLoad("the primary ended the link");
            DetachAndRetry(now);
            return;
        }

        bool hasRecentItem = now.MonotonicMs - _link.ReceivedAtMs < _options.ReplicaTimeoutMs / 4;
        if (Phase is ReplicaPhase.Following or ReplicaPhase.Loading or ReplicaPhase.Attaching && hasRecentItem)
            return;
        _attachAtMs = now.MonotonicMs;
        SendAttach(now);
    }

    /// <summary>
    /// Applies new settings. If the link's compression would change, the replica reattaches with a partial resync, after any load
    /// completes. A replica that is waiting for a snapshot advertises its new capabilities immediately. Changing the capabilities also
    /// clears a fault.
    /// </summary>
    public void Reconfigure(ReplicaOptions options, Instant now)
    {
        if (!Owns())
            return;
        ReplicaCapabilities before = Capabilities;
        if (options.Capabilities != _options.Capabilities)
            _fault.Clear("its capabilities were changed");
        _options = options;
        if (Phase == ReplicaPhase.Attaching && Capabilities != before)
            SendAttach(now);
        else if (Phase == ReplicaPhase.Loading)
            _link.IsRenegotiating = true;
        else
            RenegotiateIfNeeded(now);
    }

    /// <summary>Handles a notification from the primary of a new epoch by attaching to it.</summary>
    public void OnNewEpoch(long epoch, Instant now)
    {
        if (!Owns() || epoch <= Copy.EpochSeen)
            return;
        Copy.Observe(epoch, 0);
        SendAttach(now);
    }

    /// <summary>Handles the response to an attach request. <paramref name="answer"/> is null if the call failed.</summary>
    public void OnAttachAnswered(long attach, AttachAnswer? answer, Instant now)
    {
        if (!Owns() || attach != _link.Attach || Phase != ReplicaPhase.Attaching)
            return;
        switch (answer)
        {
            case AttachAnswer.Accepted:
                _link.ReceivedAtMs = now.MonotonicMs;
                _link.IsAccepted = true;
                break;
            case AttachAnswer.NotWanted:
                Phase = ReplicaPhase.Dismissed;
                _output.Dismiss();
                break;
            default:
                DetachAndRetry(now);
                break;
        }
    }

    /// <summary>Handles an advance of <see cref="Copies.ShardCopy.Persisted"/> or a failure of the copy's disk.</summary>
    public void OnPersisted(Instant now)
    {
        if (Owns() && Phase == ReplicaPhase.Following && _link.HasDiskProgress)
            _link.Acknowledge(Copy.Log.EndOffset, now);
    }

    /// <summary>Runs the timed work. Call this about every 50 ms, or every 250 ms while the replica is idle.</summary>
    public void Tick(Instant now)
    {
        if (!Owns() || Phase == ReplicaPhase.Dismissed)
            return;
        if (Phase == ReplicaPhase.Detached)
        {
            if (now.MonotonicMs >= _attachAtMs)
                SendAttach(now);
            return;
        }

        bool mayPause = Phase == ReplicaPhase.Loading && _options.MaxSyncPauseMs > _options.ReplicaTimeoutMs;
        if (mayPause)
            DetectPause(now);
        _tickedAtMs = now.MonotonicMs;
        if (Load is not null && now.MonotonicMs - Math.Max(_snapshots.PieceAtMs, _pausedAtMs) >= _options.ReplicaTimeoutMs)
        {
            FailLoad(ReplicaEvent.LoadStalled, $"no piece of the snapshot arrived for {now.MonotonicMs - _snapshots.PieceAtMs} ms", now);
            return;
        }

        if (Phase == ReplicaPhase.Following)
            TickFollower(now);

        // Heartbeats may be queued behind snapshot pieces, so acknowledge progress without waiting for one.
        bool isReportDue = now.MonotonicMs - _link.ReportedAtMs >= Math.Min(_options.ReplicaTimeoutMs / 4, Ticks.MaxSilenceMs);
        if (Phase == ReplicaPhase.Loading && _snapshots.PieceAtMs > _link.ReportedAtMs && isReportDue)
            _link.Acknowledge(-1, now);
        int queuedMs = IsQueued ? _link.MaxWaitMs : 0;
        int timeoutMs = Math.Max(_options.ReplicaTimeoutMs, mayPause ? _options.MaxSyncPauseMs : queuedMs);
        if (now.MonotonicMs - _link.ReceivedAtMs >= timeoutMs)
        {
            DropLoad("the primary is not responding");
            DetachAndRetry(now);
        }
    }

    /// <summary>Stops the replica and drops any load in progress.</summary>
    public void Dispose()
    {
        DropLoad("the replica is closed");
        _link.Dispose();
        Phase = ReplicaPhase.Dismissed;
    }

    /// <summary>The advertised capabilities. A faulted replica requests plaintext.</summary>
    private ReplicaCapabilities Capabilities =>
        IsFaulted ? _options.Capabilities & ~(ReplicaCapabilities.Lz4 | ReplicaCapabilities.Zstd) : _options.Capabilities;

    private bool IsLightlyWritten =>
        Phase == ReplicaPhase.Following && !_hasUpkeep && Copy.Log.AppendedBytes - _appendedAtTick < Ticks.MaxRestingBytes;

    /// <summary>Whether the primary has accepted the replica, and has yet to start its sync. It then sends few heartbeats.</summary>
    private bool IsQueued => Phase == ReplicaPhase.Attaching && _link is { IsAccepted: true, MaxWaitMs: > 0 };

    private bool Owns() => Phase != ReplicaPhase.Dismissed && Copy.IsOwnedBy(_copies.OwnerToken);

    private void SendAttach(Instant now)
    {
        DropLoad("the replica is reattaching");
        _link.Dispose();
        Phase = ReplicaPhase.Attaching;
        _link = new IncomingLink(_link.Attach + 1, _copies, _output)
        {
            NextCopyId = _entropy.NextGuid(),
            KeptBytesMax = _options.KeptBytesMax,
            ReceivedAtMs = now.MonotonicMs,
            ReportedAtMs = _link.ReportedAtMs,

            // A new primary asks for the empty replicas that it needs, but a returning copy must offer itself again soon.
            MaxWaitMs = Copy.State == CopyState.Complete ? 0 : _options.MaxSyncPauseMs,
        };
        _output.Report(ReplicaEvent.Attaching, $"attach {_link.Attach} from {Copy.Position}, applied {Copy.Applied}");
        _output.Attach(new AttachRequest
        {
            Shard = Copy.Shard,
            Copy = Copy.Name,
            NextCopyId = _link.NextCopyId,
            Attach = _link.Attach,
            Capabilities = Capabilities,
            Complete = Copy.State == CopyState.Complete,
            LogEnd = Copy.Log.EndOffset,
            Applied = Copy.Changed,
            History = [.. Copy.History.Starts],
            Lineage = Copy.Lineage,
            EpochSeen = Copy.EpochSeen,
            KeptBytesMax = _link.KeptBytesMax,
            FailedSnapshot = _snapshots.FailedSnapshot,
            AcceptsDelta = _deltas.IsPossible(_options),
            MaxWaitMs = _link.MaxWaitMs,
        });
    }

    /// <summary>Schedules another attach with exponential backoff and jitter.</summary>
    private void DetachAndRetry(Instant now)
    {
        Phase = ReplicaPhase.Detached;
        Backoff backoff = Backoff.FromMilliseconds(_options.BackoffMs, _options.BackoffMaxMs);
        _attachAtMs = now.MonotonicMs + backoff.GetDelayMs(++_failures, _entropy.NextFraction());
    }

    private void Reattach(ReplicaEvent kind, string reason, Instant now)
    {
        _output.Report(kind, reason);
        DropLoad(reason);
        DetachAndRetry(now);
    }

    /// <summary>
    /// Detects a pause of this process, the primary or the network. A snapshot counts as stalled only while other items keep arriving.
    /// </summary>
    private void DetectPause(Instant now)
    {
        if (now.MonotonicMs - Math.Min(_tickedAtMs, _link.ReceivedAtMs) >= _options.ReplicaTimeoutMs / 2)
            _pausedAtMs = now.MonotonicMs;
    }

    private void TickFollower(Instant now)
    {
        Copy.ApplyUpTo(_link.Committed);
        if (_upkeep.TakeTurn(now) || !Rests || _link.IsRenegotiating || Copy.Store.Memory.Pressure != MemoryPressure.None)
            RunUpkeep(now);
        _appendedAtTick = Copy.Log.AppendedBytes;
    }

    private void RunUpkeep(Instant now)
    {
        // The backoff resets only after the link has been stable for a while, so that a link that always breaks causes no retry storm.
        if (now.MonotonicMs - _followsSinceMs >= _options.ReplicaTimeoutMs)
        {
            _failures = 0;
            _fault.ResetCount();
            _link.IsRenegotiating |= _fault.TryExpire(_options.FaultedMs, now);
        }

        if (_link.IsRenegotiating && _link.Traits != LinkTraits.None)
        {
            _link.IsRenegotiating = false;
            RenegotiateIfNeeded(now);
        }

        _copies.TrimBacklog(_options, now);
        Copy.Sampler.Large.Prune(Copy.Store, now);
        _link.Unpacker?.ShrinkIfIdle(now.MonotonicMs);

        // Writes also perform maintenance. This finishes it after the last write.
        _hasUpkeep = Copy.Store.Maintain(_options.UpkeepSteps);
    }

    private void BeginToFollow(Instant now)
    {
        Phase = ReplicaPhase.Following;
        _followsSinceMs = now.MonotonicMs;
        _deltas.ResetAttempts();
    }

    private void RenegotiateIfNeeded(Instant now)
    {
        bool fits = _link.Fits(Capabilities, out bool wouldCompress);
        if (Phase != ReplicaPhase.Following || fits)
            return;
        _output.Report(ReplicaEvent.SettingsChanged, $"the command stream changes to {(wouldCompress ? "compressed" : "plain")}");
        SendAttach(now);
    }
}
