using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>Stores the current state of marked keys, removes their marks, and finds the entries that the database does not accept.</summary>
/// <remarks>
/// A failure halves the batch size and a success doubles it, which isolates an entry at fault. One that fails alone becomes a suspect, and
/// takes turns with the others. It is set aside if the database rejects its data, or if it keeps failing while others succeed.
/// </remarks>
internal sealed class WriteBehind(ShardStores stores, BackedShard backing) : IBatchSource
{
    /// <summary>The size of the values from which a batch takes no more.</summary>
    public const int MaxBatchBytes = 4 << 20;

    private const int MaxStrikes = 3;
    private const int RetryAfterMs = 60_000;

    /// <summary>The minimum time between two retries of entries that are set aside, each of which needs a batch.</summary>
    private const int RetryIntervalMs = 1000;

    private readonly List<UnsavedEntry> _inFlight = [];
    private readonly List<UnsavedEntry> _discarding = [];
    private int _maxSize = int.MaxValue;
    private long _successes;
    private long _nextRetryAtMs;
    private bool _wasSuspect;

    /// <summary>The number of entries at the front of the queue that do not wait for the write delay.</summary>
    private int _hurried;

    /// <summary>Whether the queue needs no more delay, whatever the time.</summary>
    /// <remarks>A full batch waits too. Otherwise the writes of a busy shard would hardly coalesce.</remarks>
    public bool IsBatchReady => Unsaved.Queue.Count > 0
        && (_hurried > 0 || Settings.WriteDelayMs == 0 || Settings.Mode == StoreMode.WriteThrough
            || 2L * Unsaved.Count >= Settings.MaxUnsavedEntries);

    /// <summary>The time of about the oldest unsaved write that is not set aside, or 0.</summary>
    public long OldestAtMs => _inFlight.Take(1).Concat(Unsaved.Queue.Take(1)).Concat(Unsaved.Suspects)
        .Where(static entry => entry.Error is null)
        .Select(static entry => entry.Oldest.AtMs)
        .DefaultIfEmpty()
        .Min();

    private UnsavedEntries Unsaved => backing.Unsaved;

    private BackedKeyspace Settings => backing.Settings;

    /// <summary>Makes the entries that are queued now skip the write delay.</summary>
    public void Hurry()
    {
        _hurried = Unsaved.Queue.Count;
        stores.Wake(isUrgent: true);
    }

    /// <summary>Returns whether a write up to a version is waiting to be stored, and is not set aside.</summary>
    public bool HasPending(ulong version) =>
        _inFlight.Concat(Unsaved.Queue).Concat(Unsaved.Suspects).Concat(Unsaved.Discarded).Any(entry => entry.Oldest.Version <= version);

    public bool IsDue(Instant now)
    {
        if (Unsaved.SetAside.Count > 0 && now.MonotonicMs >= _nextRetryAtMs)
            RetryOne(now.MonotonicMs);
        return Unsaved.Suspects.Count + Unsaved.Discarded.Count > 0 || IsQueueDue(now);
    }

    public void Fill(List<RowChange> changes, Instant now)
    {
        // Any later batch makes the database refuse the earlier attempts for these entries.
        _discarding.AddRange(Unsaved.Discarded);
        _wasSuspect = Unsaved.Suspects.Count > 0 && !(_wasSuspect && (IsQueueDue(now) || _discarding.Count > 0));
        LinkedList<UnsavedEntry> source = _wasSuspect ? Unsaved.Suspects : Unsaved.Queue;
        int maxSize = _wasSuspect ? 1 : Math.Min(_maxSize, Settings.MaxBatchSize);
        Keyspace? data = backing.Data;
        for (long bytes = 0; changes.Count < maxSize && bytes < MaxBatchBytes && source.First?.Value is { } entry;)
        {
            // An expired entry has a value to store like any other.
            EntryView stored = default;
            bool exists = data is not null && data.Lookup(entry.Key, entry.Hash, nowMs: 0, out stored) != EntryState.Missing;
            changes.Add(new RowChange(entry.Key, exists ? stored.Value.ToArray() : null));
            bytes += entry.Key.Length + stored.Value.Length;
            source.RemoveFirst();
            entry.Rewrite = null;
            _inFlight.Add(entry);
        }

        _hurried = _wasSuspect ? _hurried : Math.Max(0, _hurried - changes.Count);
    }

    public void End(SaveOutcome outcome, string error, Instant now)
    {
        if (outcome == SaveOutcome.Stored)
            OnStored();
        else if (outcome is SaveOutcome.Unsent or SaveOutcome.Fenced || _inFlight.Count == 0)
            PutBack(_wasSuspect ? Unsaved.Suspects : Unsaved.Queue);
        else if (_inFlight is [var alone])
            OnFailedAlone(alone, outcome, error, now);
        else
            Halve();
        _inFlight.Clear();
        _discarding.Clear();
    }

    /// <summary>Removes the marks of entries that are in no list, because the database has their current state.</summary>
    public void RemoveMarks(List<UnsavedEntry> saved)
    {
        if (saved.Count == 0)
            return;
        saved.ForEach(stores.Marks.AddMarkRemoval);
        bool isLogged = stores.Marks.Append() != PrimaryTerm.NoMemory;
        foreach (UnsavedEntry entry in saved)
        {
            if (isLogged)
                Unsaved.Remove(entry);
            else
                Unsaved.Queue.AddLast(entry.Node);
        }
    }

    private void RetryOne(long nowMs)
    {
        _nextRetryAtMs = nowMs + RetryIntervalMs;
        if (Unsaved.SetAside.FirstOrDefault(entry => entry.RetryAtMs <= nowMs) is { } due)
            UnsavedEntries.MoveTo(Unsaved.Suspects, due);
    }

    private bool IsQueueDue(Instant now) => IsBatchReady || Unsaved.Queue.First?.Value.Oldest.AtMs <= now.UnixMs - Settings.WriteDelayMs;

    private void OnStored()
    {
        _successes += _inFlight.Count > 0 ? 1 : 0;
        _maxSize = (int)Math.Min(2L * _maxSize, int.MaxValue);
        foreach (UnsavedEntry entry in _inFlight)
        {
            if (entry.Rewrite is not { } rewrite)
                continue;
            entry.Oldest = rewrite;
            entry.Strikes = 0;
            Unsaved.Queue.AddLast(entry.Node);
        }

        _inFlight.RemoveAll(static entry => entry.Rewrite is not null);
        RemoveMarks(_inFlight);
        _discarding.ForEach(Discard);
        if (_wasSuspect)
            Acquit();
    }

    /// <summary>Queues the suspects that have failed only during an outage, which could otherwise need a batch each.</summary>
    private void Acquit()
    {
        foreach (UnsavedEntry entry in Unsaved.Suspects.Where(static entry => entry is { Error: null, Strikes: 1 }).Reverse().ToArray())
        {
            UnsavedEntries.Detach(entry);
            Unsaved.Queue.AddFirst(entry.Node);
            _hurried++;
        }
    }

    /// <summary>Removes an entry and its mark in one mutation. Either alone would leave a wrong value, or a delete.</summary>
    private void Discard(UnsavedEntry entry)
    {
        if (entry.Node.List != Unsaved.Discarded || stores.Term.Locks.IsPinned(backing.Name, entry.Hash))
            return;
        PrimaryKeyspace? keyspace = stores.Keyspaces.Find(backing.Name);
        if (keyspace is not null && keyspace.Data.Lookup(entry.Key, entry.Hash, nowMs: 0, out _) != EntryState.Missing)
            stores.Marks.Add(new KeyChange { Kind = KeyChangeKind.Delete, Keyspace = keyspace.Data.Id, Key = entry.Key });
        stores.Marks.AddMarkRemoval(entry);
        long offset = stores.Marks.Append();
        if (offset == PrimaryTerm.NoMemory)
            return;
        Unsaved.Remove(entry);
        if (keyspace is not null)
            stores.Entries.NoteDeleted(keyspace, entry.Hash, offset);
    }

    private void Halve()
    {
        _maxSize = _inFlight.Count / 2;
        PutBack(Unsaved.Queue);
    }

    private void PutBack(LinkedList<UnsavedEntry> list)
    {
        for (int i = _inFlight.Count - 1; i >= 0; i--)
            list.AddFirst(_inFlight[i].Node);
        _hurried += list == Unsaved.Queue ? _inFlight.Count : 0;
    }

    private void OnFailedAlone(UnsavedEntry entry, SaveOutcome outcome, string error, Instant now)
    {
        entry.Strikes += entry.SuccessesAtFailure != _successes ? 1 : 0;
        entry.SuccessesAtFailure = _successes;

        // The verdict is not about a value that was written since.
        bool isAtFault = entry.Rewrite is null && (outcome == SaveOutcome.Rejected || entry.Strikes >= MaxStrikes || entry.Error is not null);
        if (isAtFault)
        {
            Unsaved.SetError(entry, error);
            entry.RetryAtMs = now.MonotonicMs + RetryAfterMs;
        }

        (isAtFault ? Unsaved.SetAside : Unsaved.Suspects).AddLast(entry.Node);
    }
}
