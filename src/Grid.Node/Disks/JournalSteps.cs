using System.Diagnostics;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Transport;

namespace Grid.Node.Disks;

/// <summary>
/// The steps of the journal's writer, with group commit. A step appends the new mutations of many copies together. The requests for a flush
/// accumulate while one is in flight, so flushes grow with the load. No step waits for a flush unless a segment is overfull.
/// </summary>
/// <remarks>Only the journal's writer uses it. After an exception, it must call <see cref="Abandon"/>.</remarks>
internal sealed class JournalSteps(CopyHost host, CopyDisk disk, CopyJournal journal, JournalFeed feed, JournalRequests requests, FlushThread flushes)
{
    /// <summary>Limits a round, so that continuously written copies cannot postpone the journal's upkeep.</summary>
    private const int MaxParts = 64;

    /// <summary>A copy whose lock is held for longer, such as by a script, is left to a later step, so that it delays no other.</summary>
    private static readonly TimeSpan MaxLockWait = TimeSpan.FromMilliseconds(1);

    /// <summary>A round waits longer while it delays no request, because it is repeated if it skips a copy.</summary>
    private static readonly TimeSpan MaxRoundLockWait = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan MaxPacedTime = TimeSpan.FromMilliseconds(20);

    private readonly Func<ShardCopy, HostedCopy, bool> _take = feed.Take;
    private readonly Func<ShardCopy, HostedCopy, bool> _confirmWritten = feed.ConfirmWritten;
    private readonly Func<ShardCopy, HostedCopy, bool> _confirmFlushed = feed.ConfirmFlushed;
    private readonly List<(HostedCopy Hosted, JournalRequest Request)> _requested = [];
    private readonly HashSet<HostedCopy> _notified = [];
    private FlushGroup _next = new();
    private FlushGroup _current = new();
    private JournalFlush? _flush;

    /// <summary>Occurs when the flush that follows a round has succeeded, or has found nothing to do.</summary>
    public event Action? RoundFlushed;

    /// <summary>Whether a flush is in flight.</summary>
    public bool IsFlushing => _flush is not null;

    /// <summary>Whether <see cref="Serve"/> has something to do.</summary>
    public bool HasWork => requests.AreReady || (_flush?.HasEnded ?? (_next.IsNeeded || journal.IsFlushDue));

    /// <summary>Completes a flush that has ended, appends the requested copies, and starts the next flush if one is needed.</summary>
    public void Serve()
    {
        if (_flush is { HasEnded: true })
            EndFlush();
        AppendRequested();
        if (journal.IsOverfull)
            EndFlush();
        if (_flush is null && (_next.IsNeeded || journal.IsFlushDue))
            BeginFlush();
    }

    /// <summary>Appends the new mutations of all copies for the next flush, and serves the requests in between.</summary>
    /// <returns>False if the copies had more data than one round writes, or one was skipped.</returns>
    public bool WriteRound(List<HostedCopy> copies, long began)
    {
        WorkPacer pacer = new();
        int missing = 0;
        bool hasMore = true, hasSkipped = false;
        for (int part = 0; hasMore && part < MaxParts; part++)
        {
            missing = 0;
            hasMore = false;
            foreach (HostedCopy hosted in copies)
            {
                if (journal.IsFull)
                    WritePart(pacer, began);
                bool? isTaken = hosted.TryUse(hosted, _take, requests.AreReady ? MaxLockWait : MaxRoundLockWait);
                missing += isTaken == false ? 1 : 0;
                hasSkipped |= isTaken is null;
                hasMore |= journal.TakeUnfinished(hosted.Shard);
            }
        }

        journal.Append();
        foreach (HostedCopy hosted in copies)
            ConfirmWritten(hosted);
        Notify();
        if (!hasSkipped)
            disk.CopiesMissing = missing;
        _next.CoversAll = true;
        if (!hasMore && !hasSkipped)
            _next.SafeAt = began;
        return !hasMore && !hasSkipped;
    }

    /// <summary>Waits until everything that has been appended is on disk.</summary>
    public void FlushAll()
    {
        EndFlush();
        while (_next.IsNeeded || journal.IsFlushDue)
        {
            BeginFlush();
            EndFlush();
        }
    }

    /// <summary>Rolls the journal back, and reports the failure to every copy. The next round writes them again.</summary>
    public void Abandon(bool isStarved)
    {
        journal.Abandon();
        disk.Counts = journal.Counts;
        if (_flush is null)
            disk.Flushes.OnFlushStarted();
        _flush = null;
        _current.Clear();
        _next.Clear();
        disk.Flushes.OnFlushEnded();
        foreach (HostedCopy hosted in host.All)
        {
            hosted.Use(isStarved, JournalFeed.MarkFailed);
            _notified.Add(hosted);
        }

        Notify();
    }

    /// <summary>Writes a full batch, and then leaves the CPU to requests unless someone is waiting or the round is a long one.</summary>
    private void WritePart(WorkPacer pacer, long began)
    {
        journal.Append();
        if (HasWork || journal.IsOverfull)
            Serve();
        else if (Stopwatch.GetElapsedTime(began) < MaxPacedTime)
            pacer.Pace();
    }

    private void AppendRequested()
    {
        requests.TakeAll(_requested);
        foreach ((HostedCopy hosted, JournalRequest request) in _requested)
        {
            if (journal.IsFull)
                journal.Append();
            if (hosted.TryUse(hosted, _take, MaxLockWait) is null || journal.TakeUnfinished(hosted.Shard))
                requests.Add(hosted, request);
            if (request.HasFlag(JournalRequest.Flush))
                _next.Waiters.Add(hosted);
        }

        journal.Append();
        foreach ((HostedCopy hosted, JournalRequest request) in _requested)
        {
            if (request.HasFlag(JournalRequest.Append))
                ConfirmWritten(hosted);
        }

        Notify();
    }

    private void ConfirmWritten(HostedCopy hosted) => Confirm(hosted, _confirmWritten, JournalRequest.Append, mustNotify: false);

    private void Confirm(HostedCopy hosted, Func<ShardCopy, HostedCopy, bool> confirm, JournalRequest retry, bool mustNotify)
    {
        if (hosted.TryUse(hosted, confirm, MaxLockWait) is not { } hasNews)
            requests.Add(hosted, retry);
        else if (hasNews || mustNotify)
            _notified.Add(hosted);
    }

    private void BeginFlush()
    {
        (_current, _next) = (_next, _current);
        disk.Flushes.OnFlushStarted();
        _flush = journal.BeginFlush();
        if (_flush is null)
            OnFlushed();
        else
            flushes.Start(_flush);
    }

    /// <summary>Waits for the flush in flight, if there is one.</summary>
    private void EndFlush()
    {
        if (_flush is null)
            return;
        journal.EndFlush();
        _flush = null;
        OnFlushed();
    }

    private void OnFlushed()
    {
        disk.Flushes.OnFlushEnded();
        if (_current.SafeAt is { } safeAt)
            disk.NoteSafe(safeAt);
        foreach (HostedCopy hosted in _current.CoversAll ? host.All : (IEnumerable<HostedCopy>)_current.Waiters)
            Confirm(hosted, _confirmFlushed, JournalRequest.Flush, mustNotify: _current.Waiters.Contains(hosted));
        disk.Counts = journal.Counts;
        if (_current.CoversAll)
            RoundFlushed?.Invoke();
        _current.Clear();
        Notify();
    }

    /// <summary>The replies to one connection leave in one write.</summary>
    private void Notify()
    {
        if (_notified.Count == 0)
            return;
        using FlushScope scope = FlushScope.Begin();
        foreach (HostedCopy hosted in _notified)
            hosted.Persisted?.Invoke();
        _notified.Clear();
    }

    /// <summary>The reasons for one flush.</summary>
    private sealed class FlushGroup
    {
        /// <summary>The copies whose owners wait for it.</summary>
        public HashSet<HostedCopy> Waiters { get; } = [];

        /// <summary>Whether it follows a round.</summary>
        public bool CoversAll { get; set; }

        /// <summary>The timestamp up to which it brings all data to disk, if it does.</summary>
        public long? SafeAt { get; set; }

        public bool IsNeeded => CoversAll || Waiters.Count > 0;

        public void Clear()
        {
            Waiters.Clear();
            CoversAll = false;
            SafeAt = null;
        }
    }
}
