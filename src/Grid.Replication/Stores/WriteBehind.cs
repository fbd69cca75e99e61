using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Replication.Time;

namespace Grid.Replication.Stores;

/// <summary>Stores the states of marked keys in order, removes their marks, and finds the entries that the database does not accept.</summary>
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
    private const int LockedRetryMs = 250;

    /// <summary>The minimum time between two retries of entries that are set aside, each of which needs a batch.</summary>
    private const int RetryIntervalMs = 1000;

    private readonly List<UnsavedEntry> _inFlight = [];
    private readonly List<UnsavedEntry> _discarding = [];

    /// <summary>The result of a stored batch whose entries are still in <see cref="_inFlight"/>, or null.</summary>
    private SaveResult? _stored;
    private ulong _batchVersion;
    private int _maxSize = int.MaxValue;
    private long _successes;
    private long _nextRetryAtMs;
    private bool _wasSuspect;

    /// <summary>The number of entries at the front of the queue that do not wait for the write delay.</summary>
    private int _hurried;

    public BlockedEntries Blocked { get; } = new(stores, backing);

    /// <summary>Whether the queue needs no more delay, whatever the time.</summary>
    /// <remarks>A full batch waits too. Otherwise the writes of a busy shard would hardly coalesce.</remarks>
    public bool IsBatchReady => Unsaved.Queue.Count > 0
        && (_hurried > 0 || Settings.WriteDelayMs == 0 || Settings.Mode == StoreMode.WriteThrough
            || 2L * Unsaved.Count >= Settings.MaxUnsavedEntries);

    /// <summary>The time of about the oldest unsaved write that is not set aside, or 0.</summary>
    public long OldestAtMs => _inFlight.Take(1).Concat(Unsaved.Queue.Take(1)).Concat(Unsaved.Suspects)
        .Concat(Unsaved.Blocked.Take(1))
        .Concat(Unsaved.Locked)
        .Where(static entry => entry.Error is null)
        .Select(static entry => entry.Oldest.AtMs)
        .DefaultIfEmpty()
        .Min();

    private UnsavedEntries Unsaved => backing.Unsaved;

    private BackedKeyspace Settings => backing.Settings;

    private IEnumerable<UnsavedEntry> Active =>
        _inFlight.Concat(Unsaved.Queue).Concat(Unsaved.Suspects).Concat(Unsaved.Discarded).Concat(Unsaved.Blocked).Concat(Unsaved.Locked);

    /// <summary>Makes the entries that are queued now skip the write delay.</summary>
    public void Hurry()
    {
        _hurried = Unsaved.Queue.Count;
        stores.Wake(isUrgent: true);
    }

    /// <summary>Moves an entry that is not in flight to the front of the queue, where it skips the write delay.</summary>
    public void Prioritize(UnsavedEntry entry)
    {
        UnsavedEntries.Detach(entry);
        Unsaved.Queue.AddFirst(entry.Node);
        _hurried = Math.Min(_hurried + 1, Unsaved.Queue.Count);
        stores.Wake(isUrgent: true);
    }

    /// <summary>Retries a rejected entry at once, because the change of its row may have made it a conflict.</summary>
    public void OnRowChanged(UnsavedEntry entry)
    {
        // An entry from before an accepted loss has no time for a retry, because it waits for an operator.
        if (entry is { History: not null, RetryAtMs: < long.MaxValue } && entry.Node.List == Unsaved.SetAside)
            UnsavedEntries.MoveTo(Unsaved.Suspects, entry);
    }

    /// <summary>Returns whether a write up to a version is waiting to be stored, and is not set aside.</summary>
    public bool HasPending(ulong version) => Active.Any(entry => entry.Oldest.Version <= version);

    /// <summary>Like <see cref="HasPending"/>, without the entries that were blocked in an attempt after that version.</summary>
    public bool HasUnattempted(ulong version) =>
        Active.Any(entry => entry.Oldest.Version <= version && (entry.Blocked?.Version ?? 0) <= version);

    public bool IsDue(Instant now)
    {
        Blocked.Continue(now.MonotonicMs);
        while (Unsaved.Locked.First?.Value is { } locked && locked.RetryAtMs <= now.MonotonicMs)
            UnsavedEntries.MoveTo(Unsaved.Suspects, locked);
        if (Unsaved.SetAside.Count > 0 && now.MonotonicMs >= _nextRetryAtMs)
            RetryOne(now.MonotonicMs);
        return Unsaved.Suspects.Count + Unsaved.Discarded.Count > 0 || IsQueueDue(now);
    }

    public void Adopt(UnsavedEntry entry) => _inFlight.Add(entry);

    public void Fill(StoreBatch batch, Instant now)
    {
        // Any later batch makes the database refuse the earlier attempts for these entries.
        _discarding.AddRange(Unsaved.Discarded);
        _batchVersion = stores.Marks.NextWrite.Version;
        _wasSuspect = Unsaved.Suspects.Count > 0 && !(_wasSuspect && (IsQueueDue(now) || _discarding.Count > 0));
        LinkedList<UnsavedEntry> source = _wasSuspect ? Unsaved.Suspects : Unsaved.Queue;
        int maxSize = _wasSuspect ? 1 : Math.Min(_maxSize, Settings.MaxBatchSize);
        for (long bytes = 0; _inFlight.Count < maxSize && source.First?.Value is { } entry;)
        {
            RowState current = backing.StateOf(entry.Key, entry.Hash);
            bytes += entry.Key.Length + current.Value.Length + (entry.History?.Bytes ?? 0);
            if ((_inFlight.Count > 0 && bytes > MaxBatchBytes) || !TryAdd(batch, entry, current))
                break;
            source.RemoveFirst();
            entry.Rewrite = null;
            _inFlight.Add(entry);
        }

        _hurried = _wasSuspect ? _hurried : Math.Max(0, _hurried - _inFlight.Count);
    }

    public void End(SaveResult result, Instant now)
    {
        if (result.Outcome == SaveOutcome.Stored)
        {
            OnStored(result);
            return;
        }

        // The row may or may not have the step, so the next attempt compares the step with the row.
        foreach (UnsavedEntry entry in result.Outcome == SaveOutcome.Unknown ? _inFlight : [])
            entry.History = entry.History! with { HasOriginal = false, Original = null, Row = null };
        if (result.Outcome is SaveOutcome.Unsent or SaveOutcome.Fenced || _inFlight.Count == 0)
            PutBack(_wasSuspect ? Unsaved.Suspects : Unsaved.Queue);
        else if (_inFlight is [var loser] && result.IsConflict && !HasDelete(loser))
            OnConflict(loser, result, now);
        else if (_inFlight is [var alone])
            OnFailedAlone(alone, result, now);
        else if (result.Outcome == SaveOutcome.Blocked && _inFlight[0].Blocked is null)
            _inFlight.ForEach(entry => Blocked.Add(entry, _batchVersion, isAlone: false));
        else
            Halve();
        _inFlight.Clear();
        _discarding.Clear();
    }

    public bool TrySettle()
    {
        for (int i = _inFlight.Count - 1; _stored is { } result && i >= 0; i--)
        {
            if (!TrySettle(_inFlight[i], result.Rows is not null, result.Rows?[i]))
                return false;
            _inFlight.RemoveAt(i);
        }

        _stored = null;
        return true;
    }

    /// <summary>Adds an entry's oldest unsaved state to a batch. Returns false if there is no memory to copy it.</summary>
    private bool TryAdd(StoreBatch batch, UnsavedEntry entry, RowState current)
    {
        byte[]? value;
        try
        {
            value = entry.History is { Steps: [var first, ..] } ? first.Value : current.ToArray();
        }
        catch (OutOfMemoryException)
        {
            return false;
        }

        if (entry.History is null && Settings.Rules is null)
        {
            batch.Changes.Add(new RowChange(entry.Key, value));
            return true;
        }

        RowHistory history = entry.History ?? new RowHistory { OldestVersion = entry.Oldest.Version };
        RowStep[] steps = history.Steps.Length > 0 ? history.Steps : [new RowStep(value, _batchVersion)];
        stores.Marks.AddHistory(backing, entry, history with { Steps = steps, Sent = batch.Fence });
        batch.Changes.Add(
            new RowChange(entry.Key, value) { HasOriginal = history.HasOriginal, Original = history.Original, Row = history.Row });
        return true;
    }

    /// <summary>Returns whether an entry in flight has a state after the one that was sent.</summary>
    private bool HasLaterState(UnsavedEntry entry) => entry.History is { } history
        ? history.Steps.Length > 1 || !backing.StateOf(entry.Key, entry.Hash).Matches(history.Steps[0].Value)
        : entry.Rewrite is not null;

    /// <summary>Removes the mark of a stored entry and gives it the state of its row, unless it has a later state.</summary>
    private bool TrySettle(UnsavedEntry entry, bool hasRow, byte[]? row)
    {
        Blocked.OnStored(entry);
        if (HasLaterState(entry))
        {
            ulong nextVersion = entry.History?.Steps[0].NextVersion ?? entry.Rewrite!.Value.Version;
            return TryRequeue(entry, row, (entry.Rewrite ?? entry.Oldest) with { Version = nextVersion });
        }

        if (hasRow && !backing.StateOf(entry.Key, entry.Hash).Matches(row))
        {
            // A transaction relies on the value. The next batch changes nothing, and reads the row again.
            if (stores.Term.Locks.IsPinned(backing.Name, entry.Hash))
                return TryRequeue(entry, row, entry.Oldest);
            stores.Marks.AddRow(backing, entry, row);
        }

        return TryUnmark(entry);
    }

    /// <summary>Later writes were derived from the stored step and not from its row, so the step becomes their original.</summary>
    private bool TryRequeue(UnsavedEntry entry, byte[]? row, UnsavedWrite oldest)
    {
        if (entry.History is { Steps: [var stored, .. var later] } history)
        {
            // A save hook or a query filter can keep a deleted row, or hide a written one.
            bool isKnown = stored.Value is null == row is null;
            stores.Marks.AddHistory(backing, entry, new RowHistory
            {
                OldestVersion = oldest.Version,
                HasOriginal = isKnown,
                Original = isKnown ? stored.Value : null,
                Row = isKnown && row is not null ? Settings.Rules?.ExpectedRow(history.Original, history.Row, stored.Value!, row) : null,
                Steps = later,
            });
            if (!stores.Marks.TryAppend())
                return false;
        }

        entry.Oldest = oldest;
        entry.Strikes = 0;
        Unsaved.SetError(entry, null);
        if (entry.IsAwaited || entry.History is { Steps.Length: > 0 })
            Prioritize(entry);
        else
            Unsaved.Queue.AddLast(entry.Node);
        return true;
    }

    private bool TryUnmark(UnsavedEntry entry)
    {
        stores.Marks.AddMarkRemoval(entry);
        bool isLogged = stores.Marks.TryAppend();
        if (isLogged)
            Unsaved.Remove(entry);
        return isLogged;
    }

    private void RetryOne(long nowMs)
    {
        _nextRetryAtMs = nowMs + RetryIntervalMs;
        if (Unsaved.SetAside.FirstOrDefault(entry => entry.RetryAtMs <= nowMs) is { } due)
            UnsavedEntries.MoveTo(Unsaved.Suspects, due);
    }

    private bool IsQueueDue(Instant now) => IsBatchReady || Unsaved.Queue.First?.Value.Oldest.AtMs <= now.UnixMs - Settings.WriteDelayMs;

    private void OnStored(SaveResult result)
    {
        _stored = result;
        _successes += _inFlight.Count > 0 ? 1 : 0;
        _maxSize = (int)Math.Min(2L * _maxSize, int.MaxValue);
        _discarding.ForEach(Discard);
        _discarding.Clear();
        if (_wasSuspect)
            Acquit();
    }

    /// <summary>Queues the suspects that have failed only during an outage, which could otherwise need a batch each.</summary>
    private void Acquit()
    {
        foreach (UnsavedEntry entry in Unsaved.Suspects.Where(static entry => entry is { Error: null, Strikes: 1 }).Reverse().ToArray())
            Prioritize(entry);
    }

    /// <summary>Removes an entry and its mark in one mutation. Either alone would leave a wrong value, or a delete.</summary>
    private void Discard(UnsavedEntry entry)
    {
        if (entry.Node.List != Unsaved.Discarded || stores.Term.Locks.IsPinned(backing.Name, entry.Hash))
            return;
        stores.Marks.AddRow(backing, entry, row: null);
        _ = TryUnmark(entry);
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

    /// <summary>A delete does not depend on the states before it, so it replaces one that has a conflict.</summary>
    private bool HasDelete(UnsavedEntry entry) =>
        !backing.StateOf(entry.Key, entry.Hash).Exists || Array.Exists(entry.History!.Steps, static step => step.Value is null);

    /// <summary>Gives up all unsaved states of a key, because each was derived from the one that has lost.</summary>
    private void OnConflict(UnsavedEntry entry, SaveResult result, Instant now)
    {
        if (backing.Conflicts.TryAdd(entry, backing.NoteError(result.Error, now)))
            return;

        // Further writes wait, because they would be given up too.
        Unsaved.SetError(entry, null);
        entry.IsAwaited = true;
        entry.RetryAtMs = now.MonotonicMs + LockedRetryMs;
        Unsaved.Locked.AddLast(entry.Node);
    }

    private void OnFailedAlone(UnsavedEntry entry, SaveResult result, Instant now)
    {
        if (result.Outcome == SaveOutcome.Locked && entry.Error is null)
        {
            entry.RetryAtMs = now.MonotonicMs + LockedRetryMs;
            Unsaved.Locked.AddLast(entry.Node);
            return;
        }

        if (result.Outcome == SaveOutcome.Blocked && entry is { Error: null, Blocked: not { IsExhausted: true } })
        {
            Blocked.Add(entry, _batchVersion, isAlone: true);
            return;
        }

        entry.Blocked = null;
        entry.Strikes += entry.SuccessesAtFailure != _successes ? 1 : 0;
        entry.SuccessesAtFailure = _successes;
        string error = backing.NoteError(result.Error, now);
        bool isAtFault =
            result.Outcome is SaveOutcome.Rejected or SaveOutcome.Blocked || entry.Strikes >= MaxStrikes || entry.Error is not null;
        if (isAtFault && !HasLaterState(entry))
        {
            entry.RetryAtMs = now.MonotonicMs + RetryAfterMs;
            entry.IsAwaited = false;
            Unsaved.Hold(entry, error);
        }
        else
        {
            Unsaved.Suspects.AddLast(entry.Node);
        }

        // The verdict is not about a later state, which replaces the failed one.
        if (isAtFault && entry.History is { } history)
            entry.History = history with { Steps = history.Steps[1..], Sent = default };
    }
}
