using Grid.Formats;
using Grid.Formats.Links;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <summary>The lifecycle phase of a replica.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ReplicaPhase
{
    /// <summary>The replica is waiting for its next attach attempt.</summary>
    Detached,

    /// <summary>The replica has sent an attach request and is waiting for its sync to start.</summary>
    Attaching,

    /// <summary>The replica is loading a snapshot and buffering the mutations after it.</summary>
    Loading,

    /// <summary>The replica follows the command stream.</summary>
    Following,

    /// <summary>The shard no longer needs this copy.</summary>
    Dismissed,
}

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
/// <para>Not thread-safe. The caller serializes all calls and holds the lock of <see cref="Copy"/> during each.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class ShardReplica : IDisposable
{
    private BacklogAge _backlogAge = new();
    private ObsoleteBacklog _obsoleteBacklog = new();
    private ReplicaOptions _options;
    private readonly IEntropy _entropy;
    private readonly IReplicaOutput _output;

    private long _ownerToken;
    private long _attach;
    private Guid _nextCopyId;
    private long _nextSequence;
    private long _epoch;
    private long _committed;
    private long _keptBytesMax;
    private long _receivedAtMs;
    private long _reportedAtMs;
    private long _attachAtMs;
    private int _failures;
    private long _followsSinceMs;
    private LinkTraits _traits;
    private bool _isRenegotiating;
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
        Copy = copy;
        _ownerToken = ownerToken;
        _attach = lastAttach;
        _options = options;
        _entropy = entropy;
        _output = output;
    }

    /// <summary>The silo's copy of the shard. A load replaces it.</summary>
    public ShardCopy Copy { get; private set; }

    /// <summary>The owner token for <see cref="Copy"/>. A load replaces it.</summary>
    public long OwnerToken => _ownerToken;

    /// <summary>The replica's phase.</summary>
    public ReplicaPhase Phase { get; private set; }

    /// <summary>The number of the latest attach.</summary>
    public long AttachNumber => _attach;

    /// <summary>The epoch of the current link, or 0 before its first item.</summary>
    public long EpochFollowed => _epoch;


    /// <summary>Whether the copy can serve reads, because it is complete and all of its applied data is committed.</summary>
    public bool MayServe => Copy.State == CopyState.Complete && Copy.CommittedSeen >= Copy.Applied;

    /// <summary>
    /// Whether the replica is idle or only lightly written, so that <see cref="Tick"/> is needed only every <see cref="Ticks.RestMs"/>.
    /// Check this after every event.
    /// </summary>
    internal bool Rests =>
        Phase == ReplicaPhase.Following
        && !_hasUpkeep
        && Copy.Log.AppendedBytes - _appendedAtTick < Ticks.MaxRestingBytes
        && Ticks.LeavesRest(_options.ReplicaTimeoutMs);

    /// <summary>The negotiated traits of the current link.</summary>
    public LinkTraits Traits => _traits;

    /// <summary>Handles a primary's request to attach now.</summary>
    /// <param name="endedAttach">The attach number of a link that the primary has closed, or 0 for none.</param>
    /// <param name="now">The current time.</param>
    public void Follow(long endedAttach, Instant now)
    {
        if (!Owns())
            return;
        if (Phase != ReplicaPhase.Detached && endedAttach == _attach && endedAttach != 0)
        {
            _output.Report(ReplicaEvent.LinkEnded, $"the primary closed the link of attach {_attach}");
            DropLoad("the primary ended the link");
            DetachAndRetry(now);
            return;
        }

        bool hasRecentItem = now.MonotonicMs - _receivedAtMs < _options.ReplicaTimeoutMs / 4;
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
            EndFault("its capabilities were changed");
        _options = options;
        if (Phase == ReplicaPhase.Attaching && Capabilities != before)
            SendAttach(now);
        else if (Phase == ReplicaPhase.Loading)
            _isRenegotiating = true;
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
        if (!Owns() || attach != _attach || Phase != ReplicaPhase.Attaching)
            return;
        switch (answer)
        {
            case AttachAnswer.Accepted:
                _receivedAtMs = now.MonotonicMs;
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

        if (_load is not null && now.MonotonicMs - _pieceAtMs >= _options.ReplicaTimeoutMs)
        {
            FailLoad(ReplicaEvent.LoadStalled, $"no piece of the snapshot arrived for {now.MonotonicMs - _pieceAtMs} ms", now);
            return;
        }

        if (Phase == ReplicaPhase.Following)
            RunFollowerMaintenance(now);

        // Heartbeats may be queued behind snapshot pieces, so acknowledge progress without waiting for one.
        bool isReportDue = now.MonotonicMs - _reportedAtMs >= Math.Min(_options.ReplicaTimeoutMs / 4, Ticks.MaxSilenceMs);
        if (Phase == ReplicaPhase.Loading && _pieceAtMs > _reportedAtMs && isReportDue)
            Acknowledge(-1, now);
        if (now.MonotonicMs - _receivedAtMs >= _options.ReplicaTimeoutMs)
        {
            DropLoad("the primary is not responding");
            DetachAndRetry(now);
        }
    }

    /// <summary>Stops the replica and drops any load in progress.</summary>
    public void Dispose()
    {
        DropLoad("the replica is closed");
        DropUnpacker();
        Phase = ReplicaPhase.Dismissed;
    }

    /// <summary>The advertised capabilities. A faulted replica requests plaintext.</summary>
    private ReplicaCapabilities Capabilities =>
        IsFaulted ? _options.Capabilities & ~(ReplicaCapabilities.Lz4 | ReplicaCapabilities.Zstd) : _options.Capabilities;

    private bool Owns() => Phase != ReplicaPhase.Dismissed && Copy.IsOwnedBy(_ownerToken);

    private void SendAttach(Instant now)
    {
        DropLoad("the replica is reattaching");
        DropUnpacker();
        Phase = ReplicaPhase.Attaching;
        _traits = LinkTraits.None;
        _isRenegotiating = false;
        _attach++;
        _nextSequence = 0;
        _epoch = 0;
        _committed = 0;
        _loadedSnapshot = 0;
        _persistUpTo = _reportedPersisted = 0;
        _receivedAtMs = now.MonotonicMs;
        _keptBytesMax = _options.KeptBytesMax;
        _nextCopyId = _entropy.NextGuid();
        _output.Report(ReplicaEvent.Attaching, $"attach {_attach} from {Copy.Position}, applied {Copy.Applied}");
        _output.Attach(new AttachRequest
        {
            Shard = Copy.Shard,
            Copy = Copy.Name,
            NextCopyId = _nextCopyId,
            Attach = _attach,
            Capabilities = Capabilities,
            Complete = Copy.State == CopyState.Complete,
            LogEnd = Copy.Log.EndOffset,
            Applied = Copy.Changed,
            History = [.. Copy.History.Starts],
            Lineage = Copy.Lineage,
            EpochSeen = Copy.EpochSeen,
            KeptBytesMax = _keptBytesMax,
            FailedSnapshot = _failedSnapshot,
            AcceptsDelta = AcceptsDelta,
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
    /// Runs the periodic work of a following replica. The backoff resets only after the link has been stable for a while, so that a link
    /// that always breaks does not cause a retry storm.
    /// </summary>
    private void RunFollowerMaintenance(Instant now)
    {
        Copy.ApplyUpTo(_committed);
        if (now.MonotonicMs - _followsSinceMs >= _options.ReplicaTimeoutMs)
        {
            _failures = 0;
            EndRow();
            EndOldFault(now);
        }

        if (_isRenegotiating && _traits != LinkTraits.None)
        {
            _isRenegotiating = false;
            RenegotiateIfNeeded(now);
        }

        _appendedAtTick = Copy.Log.AppendedBytes;
        long tooOld = _backlogAge.Note(now.MonotonicMs, Copy.Applied, _options.BacklogMsMax);
        if (_options.BacklogMsMax > 0)
            tooOld = Math.Max(tooOld, _obsoleteBacklog.Note(now.MonotonicMs, Copy.Log, Copy.Store, Copy.Applied));
        if (tooOld + 1 >= Copy.Log.FirstOffset)
            Copy.Log.Older = null;
        if (tooOld >= Copy.Log.FirstOffset)
            Copy.Log.DropBefore(tooOld + 1, bytesKept: 0);

        _unpacker?.ShrinkIfIdle(now.MonotonicMs);

        // Writes also perform maintenance. This finishes it after the last write.
        _hasUpkeep = Copy.Store.Maintain(_options.UpkeepSteps);
    }

    private void BeginToFollow(Instant now)
    {
        Phase = ReplicaPhase.Following;
        _followsSinceMs = now.MonotonicMs;
        _deltaAttempts = 0;
    }

    private void RenegotiateIfNeeded(Instant now)
    {
        bool would = _traits.HasFlag(LinkTraits.OffersPacking) && Capabilities.HasFlag(ReplicaCapabilities.Lz4);
        bool wouldZstd = would && _traits.HasFlag(LinkTraits.OffersZstd) && Capabilities.HasFlag(ReplicaCapabilities.Zstd);
        bool fits = would == _traits.HasFlag(LinkTraits.PackedCommands) && wouldZstd == _traits.HasFlag(LinkTraits.ZstdCommands);
        if (Phase != ReplicaPhase.Following || fits)
            return;
        _output.Report(ReplicaEvent.SettingsChanged, $"the command stream changes to {(would ? "compressed" : "plain")}");
        SendAttach(now);
    }

    /// <summary>Sends an acknowledgement. The offset is -1 while no complete copy is following.</summary>
    private void Acknowledge(long offset, Instant now)
    {
        _reportedAtMs = now.MonotonicMs;
        long persisted = offset < 0 ? -1 : Math.Min(Copy.Persisted, offset);
        _reportedPersisted = persisted;
        _output.Acknowledge(new Acknowledgement(
            Copy.Shard,
            offset < 0 ? _loading?.Name ?? Copy.Name : Copy.Name,
            _epoch,
            _attach,
            offset,
            offset < 0 ? 0 : Copy.Applied,
            _loading?.Log.Bytes ?? 0,
            now.MonotonicMs)
        {
            Persisted = persisted,
            Memory = Copy.Store.Memory.Pressure,
        });
    }
}
