using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Journal;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Replica;
using Grid.Storage;

namespace Grid.Replication.Disk;

/// <summary>A copy that was found in the journal.</summary>
/// <remarks>Copies can be restored concurrently with each other and with the journal, each on one thread.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class JournaledCopy
{
    private readonly IDiskFolder _folder;
    private IReadOnlyList<JournalPiece>? _pieces;

    internal JournaledCopy(IDiskFolder folder, JournalPlace place, IReadOnlyList<JournalPiece> pieces, bool isUsable)
    {
        _folder = folder;
        _pieces = pieces;
        Place = place;
        Flaw = place.Lacking.Length == 0 ? null : place.Lacking;
        IsUsable = isUsable;
        (Base, Position) = (place.Taken.Base, new LogPosition(place.Taken.History.Count == 0 ? 0 : place.Taken.History[^1].Epoch, place.Taken.End));
        (History, Seen, Lineage, LogBytes) = (place.Taken.History, place.Taken.Seen, place.Lineage, place.LogBytes);
    }

    /// <summary>The shard number.</summary>
    public int Shard => Place.Shard;

    /// <summary>The copy's random id, as used in the shard record.</summary>
    public Guid CopyId => Place.CopyId;

    /// <summary>The copy's lineage.</summary>
    public Guid Lineage { get; }

    /// <summary>The checkpoint that the log follows, or null if the log starts at the first mutation.</summary>
    public BaseFile? Base { get; }

    /// <summary>The position of the end of the log.</summary>
    public LogPosition Position { get; private set; }

    /// <summary>The epoch history up to that position.</summary>
    public IReadOnlyList<EpochStart> History { get; }

    /// <summary>The highest epoch, record version and committed offset that the copy had seen.</summary>
    public CopySeen Seen { get; }

    /// <summary>The size of the copy's mutations in the journal, in bytes.</summary>
    public long LogBytes { get; }

    /// <summary>
    /// The reason why data may be missing, or null if the copy is intact. A flawed copy is an earlier state of the original. It can be used
    /// for a partial resync or an accepted loss, but only under a new id.
    /// </summary>
    public string? Flaw { get; private set; }

    /// <summary>Whether any data can be restored.</summary>
    public bool IsUsable { get; private set; }

    internal JournalPlace Place { get; }

    /// <summary>Called on the restoring thread before each piece, so that the host can allocate memory ahead of need.</summary>
    internal Action? Ahead { get; set; }

    /// <summary>
    /// Restores the copy with its data, sessions and history. Mutations known to be committed are applied, and the rest become the tail of
    /// the log. Corruption found now also sets <see cref="Flaw"/>. This method can be called only once.
    /// </summary>
    /// <param name="make">Creates an empty copy with the given id, or with a new id if that is null.</param>
    /// <param name="options">The replica settings, which determine how much of the log is kept.</param>
    /// <returns>The copy, or null if nothing can be restored. <see cref="Flaw"/> then gives the reason.</returns>
    /// <exception cref="InvalidOperationException">The copy was already restored.</exception>
    public ShardCopy? Restore(Func<Guid?, ShardCopy> make, ReplicaOptions options)
    {
        ArgumentNullException.ThrowIfNull(make);
        ArgumentNullException.ThrowIfNull(options);
        IReadOnlyList<JournalPiece> pieces = Interlocked.Exchange(ref _pieces, null) ?? throw new InvalidOperationException($"The copy of shard {Shard} was already restored.");
        while (IsUsable)
        {
            bool isComplete = Flaw is null;
            ShardCopy copy = make(isComplete ? CopyId : null);
            try
            {
                if (Load(copy, pieces, options) && isComplete == (Flaw is null))
                {
                    copy.Lineage = Lineage;
                    copy.Observe(Seen.Epoch, Seen.RecordVersion);
                    copy.State = CopyState.Complete;
                    if (isComplete)
                        copy.Persisted = copy.Log.EndOffset;
                    return copy;
                }
            }
            catch
            {
                copy.Dispose();
                throw;
            }

            copy.Dispose();
        }

        return null;
    }

    /// <returns>False if the checkpoint is unusable.</returns>
    private bool Load(ShardCopy copy, IReadOnlyList<JournalPiece> pieces, ReplicaOptions options)
    {
        try
        {
            if (Base is not null)
                LoadBase(copy, Base, options);
        }
        catch (Exception corrupt) when (corrupt is PayloadException or MalformedException or IOException && !ResourceShortage.Is(corrupt))
        {
            Flaw = $"its checkpoint {Base!.Name} cannot be used: {corrupt.Message}";
            IsUsable = false;
            return false;
        }

        using PieceReader reader = new(_folder) { ThrowsOnShortage = true };
        int unkept = 0;
        foreach (JournalPiece piece in pieces)
        {
            if (piece.FirstOffset > Position.Offset)
                break;
            Ahead?.Invoke();
            if (!reader.TryRead(piece, copy.Log.EndOffset + 1, out LogSlice slice))
            {
                // The record was intact when the journal was opened.
                Flaw = $"{CopyJournal.NameOf(piece.Segment)} is corrupt at byte {piece.Place:N0}";
                Position = copy.Position;
                return true;
            }

            bool isKept = piece.LastOffset > Seen.Committed;
            Take(copy, slice, piece, isKept);
            copy.SessionExpiry?.OnLoaded();
            unkept += isKept ? 0 : 1;
        }

        copy.Log.Older = OlderMutations.Of(_folder, pieces, unkept, options.BacklogBytesMax);
        return true;
    }

    /// <exception cref="JournalRefusedException">The mutations have a valid checksum but cannot be applied.</exception>
    private void Take(ShardCopy copy, in LogSlice slice, JournalPiece piece, bool isKept)
    {
        try
        {
            if (isKept)
                copy.Append(slice);
            else
                copy.ApplyUnkept(slice);
            copy.ApplyUpTo(Math.Min(Seen.Committed, copy.Log.EndOffset));
        }
        catch (Exception strange) when (strange is InvalidOperationException or ArgumentException or MalformedException)
        {
            throw new JournalRefusedException(
                $"{CopyJournal.NameOf(piece.Segment)} has mutations at byte {piece.Place:N0} that this release cannot apply ({strange.Message}). " +
                "Start the release that wrote it, or a later one; nothing was changed.");
        }
    }

    private void LoadBase(ShardCopy copy, BaseFile from, ReplicaOptions options)
    {
        EpochStart[] history = [.. History.TakeWhile(start => start.FirstOffset <= from.Offset)];
        copy.State = CopyState.Loading;
        copy.BeginAt(from.Offset, history);

        // Use the storage limits. Settings that were lowered since restrict new writes, but do not make existing data corrupt.
        ReplicaOptions any = options with { KeyBytesMax = StorageLimits.KeyBytesMax, ValueBytesMax = StorageLimits.ValueBytesMax };
        using SnapshotLoad load = new(copy, new SyncAnnouncement(from.Tag, from.Offset, from.Packed, Lineage, history), any);
        byte[] piece = BytePool.Instance.Rent(256 << 10);
        try
        {
            using Stream stream = _folder.OpenRead(from.Name);
            for (int read = stream.Read(piece); read > 0; read = stream.Read(piece))
            {
                Ahead?.Invoke();
                load.Feed(piece.AsSpan(0, read));
            }

            load.Complete(load.Entries);
        }
        finally
        {
            BytePool.Instance.Return(piece);
        }

        LogPosition position = load.Metadata!.BasePosition;
        if (history.Length > 0 && history[^1].Epoch != position.Epoch)
            throw new SnapshotFormatException(PayloadFault.Corrupt, $"it ends at {position}, but the journal has that offset in epoch {history[^1].Epoch}", 0);

        // A checkpoint from a full sync may end with uncommitted mutations.
        copy.ApplyUpTo(Math.Min(Seen.Committed, from.Offset));
    }
}
