using Grid.Formats.Mutations;
using Grid.Replication.HotKeys;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Replication.Sessions;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>
/// One silo's data for one shard, with the state that must outlive a grain activation: the log, the history and the highest epoch seen. It
/// lives in the silo's copy host, and a grain uses it only while it holds the owner token.
/// </summary>
/// <remarks>
/// All access except the shared reads of <see cref="Store"/> requires <see cref="Gate"/>, because the previous owner may still be in a turn
/// when the next owner takes the copy.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ShardCopy : IDisposable
{
    private readonly PagePool _pages;
    private long _owner;
    private long _freshAtMs = long.MinValue;
    private long _freshUntilMs = long.MinValue;
    private volatile ReadLease? _readLease;
    private long _applied;
    private long _committedSeen;
    private long _persisted = -1;
    private long _written;
    private bool _ownsStore = true;

    /// <summary>Creates an empty copy.</summary>
    public ShardCopy(int shard, CopyName name, PagePool pages)
    {
        Shard = shard;
        Name = name;
        _pages = pages;
        Store = new ShardStore(pages);
        Log = new MutationLog(0) { Pages = pages };
        History = new ShardHistory();
    }

    /// <summary>The lock that guards the copy.</summary>
    public Lock Gate { get; private set; } = new();

    /// <summary>The shard number.</summary>
    public int Shard { get; }

    /// <summary>The copy's silo and random id.</summary>
    public CopyName Name { get; }

    /// <summary>The completeness of the copy.</summary>
    public CopyState State
    {
        get;
        set
        {
            field = value;
            Changes?.Set();
        }
    }

    /// <summary>Set when anything changes that the journal records, or null.</summary>
    internal ChangeSignal? Changes
    {
        get => Log.Changes;
        init => Log.Changes = value;
    }

    /// <summary>The copy's lineage, or empty until it holds data.</summary>
    public Guid Lineage { get; set; }

    /// <summary>The data, as of <see cref="Applied"/>.</summary>
    public ShardStore Store { get; private set; }

    /// <summary>The client sessions, as of <see cref="Applied"/>.</summary>
    public SessionTable Sessions { get; } = new();

    /// <summary>The silo's budget for <see cref="Sessions"/>, or null if they never end.</summary>
    internal SessionBudget? SessionBudget
    {
        get => SessionExpiry?.Budget;
        init => SessionExpiry = value is null ? null : new SessionExpiry(Sessions, value);
    }

    internal SessionExpiry? SessionExpiry { get; private init; }

    /// <summary>Samples the keys that the copy serves. Thread-safe.</summary>
    internal KeySampler Sampler { get; } = new();

    /// <summary>The recent mutations: the backlog up to <see cref="Applied"/> and the tail after it.</summary>
    public MutationLog Log { get; private set; }

    /// <summary>The history of <see cref="Log"/>.</summary>
    public ShardHistory History { get; private set; }

    /// <summary>The last offset applied to <see cref="Store"/>. A primary sets it before the change becomes visible. Thread-safe.</summary>
    public long Applied
    {
        get => Volatile.Read(ref _applied);
        set => Volatile.Write(ref _applied, value);
    }

    /// <summary>The last offset that has changed the store: <see cref="Applied"/>, or the next one if it is partly applied.</summary>
    internal long Changed => Applied + (Store.UnfinishedSteps > 0 ? 1 : 0);

    /// <summary>The highest committed offset known to this copy. Thread-safe.</summary>
    public long CommittedSeen
    {
        get => Volatile.Read(ref _committedSeen);
        set
        {
            if (value != _committedSeen)
                Changes?.Set();
            Volatile.Write(ref _committedSeen, value);
        }
    }

    /// <summary>
    /// The offset up to which the copy is persisted. It is 0 until the first checkpoint is written, and -1 if the silo has no disk or disk
    /// writes are failing. Set under <see cref="Gate"/> and readable from any thread.
    /// </summary>
    public long Persisted
    {
        get => Volatile.Read(ref _persisted);
        set
        {
            Volatile.Write(ref _persisted, value);
            if (value >= 0)
                Log.Readers.NotePersisted(value);
            else
                _written = 0;
        }
    }

    /// <summary>
    /// The offset up to which the operating system has the copy's journal, so that it survives the process. It is at least
    /// <see cref="Persisted"/>, and -1 whenever that is. Use it under <see cref="Gate"/>.
    /// </summary>
    internal long Written
    {
        get => _persisted < 0 ? -1 : Math.Max(_written, _persisted);
        set => _written = value;
    }

    /// <summary>Whether the copy's silo has a data directory, even if its disk is failing.</summary>
    internal bool HasDataDirectory { get; init; }

    /// <summary>Whether the journal is behind only because the process has run out of memory or file handles.</summary>
    internal bool IsJournalStarved { get; set; }

    /// <summary>Whether another cluster has read this copy. Its link needs the values of renamed strings and copied collections.</summary>
    internal bool IsExported { get; set; }

    /// <summary>How the copy was restored from disk, or null if it was not.</summary>
    public DiskOrigin? RestoredFrom { get; private set; }

    /// <summary>
    /// The time on the silo's monotonic clock as of which the applied data includes every committed write, or <see cref="long.MinValue"/>
    /// if it is unknown. Thread-safe.
    /// </summary>
    public long FreshAtMs
    {
        get => Volatile.Read(ref _freshAtMs);
        set => Volatile.Write(ref _freshAtMs, value);
    }

    /// <summary>
    /// The time on the silo's monotonic clock until which the primary's lease guarantees that this copy is current, or
    /// <see cref="long.MinValue"/> without a lease. <see cref="LeasedRead"/> relies on it, so it never outlasts the lease. Thread-safe.
    /// </summary>
    internal long FreshUntilMs
    {
        get => Volatile.Read(ref _freshUntilMs);
        set => Volatile.Write(ref _freshUntilMs, value);
    }

    /// <summary>Returns whether the primary's lease guarantees that this copy is current. Thread-safe.</summary>
    internal bool IsLeased(in Time.Instant now) => now.MonotonicMs < FreshUntilMs && now.HasNoGapSince(FreshAtMs);

    /// <summary>The lease under which the copy answers reads as a replica, or null. It may have expired. Thread-safe.</summary>
    internal ReadLease? ReadLease
    {
        get => _readLease;
        set => _readLease = value;
    }

    /// <summary>The time of the last revocation. A read lease that counts from then or earlier was granted before it.</summary>
    internal long ReadLeaseRevokedAtMs { get; private set; } = long.MinValue;

    /// <summary>Runs commands under <see cref="ReadLease"/>. Null before the first one.</summary>
    internal LeasedCommands? Commands { get; set; }

    /// <summary>The highest epoch seen. The copy follows no primary of a lower epoch and can be adopted only for a higher one.</summary>
    public long EpochSeen { get; private set; }

    /// <summary>The highest shard record version seen. A lower version means that the store lost a write, and blocks takeovers.</summary>
    public long RecordVersionSeen { get; private set; }

    /// <summary>The position of the end of the log, which determines the best copy.</summary>
    public LogPosition Position => PositionAt(Log.EndOffset);

    /// <summary>Whether a call has released the lock with its transaction open. The store may then be read, but not changed.</summary>
    internal bool HasOpenCall => AbortOpenCall is not null;

    /// <summary>Aborts the open call, so that the store can change. Null if there is none.</summary>
    internal Action? AbortOpenCall { get; set; }

    /// <summary>Returns the position of an offset in this copy's history.</summary>
    internal LogPosition PositionAt(long offset) => new(History.EpochAt(offset), offset);

    /// <summary>Returns a position for a reader that may come back with it, and makes the log keep a backlog for that reader.</summary>
    internal LogPosition IssuePosition(long offset)
    {
        Log.Readers.NotePosition(offset);
        Log.Archive?.OnPositionIssued(offset);
        return PositionAt(offset);
    }

    /// <summary>
    /// Returns whether a watcher, a backup or a follower can continue after a position: the position is in this copy's history up to
    /// <paramref name="lastOffset"/>, and the log has everything after it. The caller checks the lineage and the branch.
    /// </summary>
    /// <remarks>A replica can discard a diverged tail, so it resumes from <see cref="ShardHistory.CommonEnd"/> instead.</remarks>
    internal bool CanResume(LogPosition after, long lastOffset) =>
        after.Offset <= lastOffset && PositionAt(after.Offset) == after && Log.Reaches(after.Offset + 1);

    /// <summary>Returns a new owner token and invalidates all earlier ones.</summary>
    public long TakeOwnership()
    {
        AbortOpenCall?.Invoke();
        AbortOpenCall = null;
        FreshUntilMs = long.MinValue;
        ReadLease = null;
        return ++_owner;
    }

    /// <summary>Returns whether <paramref name="token"/> is the current owner token.</summary>
    public bool IsOwnedBy(long token) => token == _owner;

    /// <summary>Records an observed epoch and shard record version.</summary>
    public void Observe(long epoch, long recordVersion)
    {
        if (epoch > EpochSeen)
        {
            FreshUntilMs = long.MinValue;
            ReadLease = null;
        }

        if (epoch > EpochSeen || recordVersion > RecordVersionSeen)
            Changes?.Set();
        EpochSeen = Math.Max(EpochSeen, epoch);
        RecordVersionSeen = Math.Max(RecordVersionSeen, recordVersion);
    }

    /// <summary>The time on the silo's monotonic clock when the copy's lease grant expires. A takeover waits until then.</summary>
    public long GrantedUntilMs { get; private set; }

    /// <summary>The highest epoch to which the copy has granted a lease.</summary>
    public long GrantedEpoch { get; private set; }

    /// <summary>
    /// Grants a lease to the primary of <paramref name="epoch"/>. No new primary serves from this copy until it expires. A copy that has
    /// seen a higher epoch does not grant.
    /// </summary>
    /// <param name="epoch">The primary's epoch.</param>
    /// <param name="recordVersion">The shard record version known to that primary.</param>
    /// <param name="leaseMs">The duration of the grant. A duration of 0 revokes the copy's read lease.</param>
    /// <param name="nowMs">The current time on the silo's monotonic clock.</param>
    /// <returns>Whether the lease was granted.</returns>
    public bool TryGrant(long epoch, long recordVersion, int leaseMs, long nowMs)
    {
        if (State != CopyState.Complete || epoch < EpochSeen)
            return false;
        if (leaseMs == 0)
        {
            ReadLease = null;
            ReadLeaseRevokedAtMs = Math.Max(ReadLeaseRevokedAtMs, nowMs);
        }

        Observe(EpochSeen, recordVersion);
        GrantedUntilMs = Math.Max(GrantedUntilMs, nowMs + leaseMs);
        GrantedEpoch = Math.Max(GrantedEpoch, epoch);
        return true;
    }

    /// <summary>Marks the copy as restored from disk. Assumes that the previous process granted a lease just before it ended.</summary>
    /// <param name="origin">The result of the restore.</param>
    /// <param name="leaseMs">The lease duration.</param>
    /// <param name="nowMs">A time on the silo's monotonic clock by which the previous process had ended.</param>
    public void NoteRestored(DiskOrigin origin, int leaseMs, long nowMs)
    {
        RestoredFrom = origin;
        GrantedUntilMs = Math.Max(GrantedUntilMs, nowMs + leaseMs);
    }

    /// <summary>
    /// Truncates the log after <paramref name="offset"/>. Also lowers the known committed offset, because the shard may have recovered from
    /// disk without those mutations.
    /// </summary>
    /// <exception cref="InvalidOperationException">Mutations after the offset have been applied.</exception>
    public void CutTail(long offset)
    {
        if (offset < Changed)
            throw new InvalidOperationException($"Shard {Shard}: cannot truncate the log at {offset}, because {Changed} is applied.");
        Persisted = Math.Min(Persisted, offset);
        _written = Math.Min(_written, offset);
        CommittedSeen = Math.Min(CommittedSeen, offset);
        Log.TruncateAfter(offset);
        History.TruncateAfter(offset);
        Changes?.Set();
    }

    /// <summary>Appends mutations to the log, and records their epoch in the history if it is new.</summary>
    public void Append(in LogSlice slice)
    {
        History.Reserve();
        Log.Append(slice);
        History.Observe(slice.Epoch, slice.FirstOffset);
    }

    /// <summary>Applies the tail up to <paramref name="committed"/> or the end of the log.</summary>
    /// <returns>The number of mutations applied.</returns>
    public long ApplyUpTo(long committed)
    {
        CommittedSeen = Math.Max(CommittedSeen, committed);
        long last = Math.Min(committed, Log.EndOffset);
        long before = Applied;
        while (Applied < last)
        {
            LogSlice slice = Log.ReadOpenEnded(Applied + 1, last);
            int done = 0;
            try
            {
                Log.NoteEnd(slice, MutationApplier.Apply(Store, Sessions, slice, ref done));
            }
            finally
            {
                // Record progress even after a failure such as running out of memory, so that a retry applies nothing twice.
                Applied = slice.FirstOffset + done - 1;
            }
        }

        return Applied - before;
    }

    /// <summary>Applies committed mutations without storing them in the log, which must be empty.</summary>
    internal void ApplyUnkept(in LogSlice slice)
    {
        Log.Pass(slice);
        History.Observe(slice.Epoch, slice.FirstOffset);
        MutationApplier.Apply(Store, Sessions, slice);
        Applied = Log.EndOffset;
    }

    /// <summary>Loads one encoded part of a snapshot's sessions, and ends those that exceed the budget.</summary>
    internal void LoadSessions(ReadOnlySpan<byte> part)
    {
        Sessions.Load(part);
        SessionExpiry?.OnLoaded();
    }

    /// <summary>Resets the log to start after the base offset of a snapshot that is being loaded.</summary>
    public void BeginAt(long baseOffset, IEnumerable<EpochStart> history)
    {
        Log.Dispose();
        Log = new MutationLog(baseOffset) { Pages = _pages, Changes = Changes };
        History = new ShardHistory(history);
        Applied = baseOffset;
        Persisted = Math.Min(Persisted, 0);
        _written = 0;
    }

    /// <summary>
    /// Takes over the store of the copy that this one is about to replace, and ends the store's snapshots. It also takes over the lock,
    /// which an earlier owner may still use to reach the store. Call this before any other thread can find this copy.
    /// </summary>
    internal void TakeStoreOf(ShardCopy old)
    {
        Store.Dispose();
        old.Store.EndSnapshots();
        old._ownsStore = false;
        Store = old.Store;
        Gate = old.Gate;
    }

    /// <summary>Frees the data and the log.</summary>
    public void Dispose()
    {
        ReadLease = null;
        Log.Dispose();
        SessionExpiry?.Release();
        Changes?.Set();
        if (_ownsStore)
            Store.Dispose();
    }
}
