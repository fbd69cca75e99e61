using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Formats;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Layout;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;
using Grid.Silo.Events;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Resources;
using Microsoft.Extensions.Logging;
using static Grid.Silo.Copies.MemoryText;

namespace Grid.Silo.Shards;

/// <summary>Starts a new replica only on a silo that can hold it. A refused request costs one call, and no snapshot.</summary>
/// <remarks>Thread-safe. Never takes the lock of a copy while it holds its own.</remarks>
internal sealed partial class SyncAdmission(
    CopyHost host,
    DataMemory memory,
    GridSettings settings,
    SiloFactsCache siloFacts,
    SiloConditions conditions,
    EventRing events,
    TimeProvider time,
    ILogger<SyncAdmission> logger)
{
    /// <summary>The time for which a reservation lasts without a replica.</summary>
    private const int StartMs = 5000;

    /// <summary>A primary that still needs the replica asks again well within this time.</summary>
    private static readonly TimeSpan RefusalTime = TimeSpan.FromSeconds(10);

    private static readonly Backoff OutOfMemoryBackoff = Backoff.FromMilliseconds(4000, 120_000);

    /// <summary>The copies that a reload of <c>Grid:Replicas</c> adds are missing too, but were never lost.</summary>
    private readonly int _initialReplicas = settings.Current.Replicas;

    private readonly Lock _lock = new();
    private readonly Dictionary<int, (long Bytes, long AtMs)> _reserved = [];
    private readonly Dictionary<int, (int Failures, long RetryAtMs)> _outOfMemory = [];

    /// <summary>Returns what a primary on this silo asks of a new replica's silo. A forced move counts as a lost copy.</summary>
    public SyncNeed GetNeed(HostedCopy hosted, bool isForced)
    {
        long bytes = hosted.Use(copy => hosted.IsFreed ? 0 : memory.SizeOf(copy).NonEvictableBytes);
        string[] inSync = [.. hosted.Primary?.Record.InSync.Select(static member => member.Silo) ?? []];
        int copies = inSync.Union(hosted.Primary?.Wanted?.Where(siloFacts.Standings.Demoted.Contains) ?? []).Count();
        SyncPurpose purpose = inSync.Length == 0 ? SyncPurpose.Optional
            : inSync.All(siloFacts.Standings.Vacating.Contains) ? SyncPurpose.LastCopy
            : isForced || IsLossCritical(copies) ? SyncPurpose.LostCopy
            : SyncPurpose.Optional;
        return new SyncNeed(bytes, purpose);
    }

    /// <summary>Returns whether this silo may start a replica, and reserves its memory until the copy is complete.</summary>
    public bool TryAdmit(int shard, SyncNeed need)
    {
        string? problem = FindProblem(shard, need);
        if (problem is null)
            conditions.Clear(Condition.SyncLacksMemory, SubjectOf(shard));
        else
            Report(shard, problem);
        return problem is null;
    }

    /// <summary>Delays the next sync of a shard, because the heap was full before its load had ended.</summary>
    public void OnOutOfMemory(int shard)
    {
        lock (_lock)
        {
            int failures = _outOfMemory.GetValueOrDefault(shard).Failures + 1;
            _outOfMemory[shard] = (failures, time.NowMs + OutOfMemoryBackoff.GetDelayMs(failures));
        }

        Report(shard, DescribeOutOfMemory());
    }

    public void OnLoaded(int shard)
    {
        lock (_lock)
            _outOfMemory.Remove(shard);
    }

    private static string SubjectOf(int shard) => shard.ToString("D4", CultureInfo.InvariantCulture);

    /// <summary>Returns whether a shard has lost so many copies that it rejects writes, or would not survive another failure.</summary>
    /// <remarks>Only then is a replacement worth filling a silo, which stops the writes of every shard that has a copy there.</remarks>
    private bool IsLossCritical(int copies)
    {
        GridOptions options = settings.Current;
        bool hasLostCopy = copies <= Math.Min(_initialReplicas, options.Replicas);
        return hasLostCopy && copies <= Math.Max(options.MinInSync, 1);
    }

    private string? FindProblem(int shard, SyncNeed need)
    {
        // The sums leave out a spare copy, so other syncs may have been promised its memory.
        bool isNew = host.Find(shard) is null or { IsSpare: true } or { Replica: null, Copy.State: not CopyState.Complete };
        bool mayWait = need.Purpose != SyncPurpose.LastCopy;
        long limit = need.Purpose == SyncPurpose.LostCopy ? memory.HeapBytes : memory.LimitBytes;
        lock (_lock)
        {
            RemoveEndedReservations();
            if (mayWait && _outOfMemory.TryGetValue(shard, out (int, long RetryAtMs) last) && time.NowMs < last.RetryAtMs)
                return DescribeOutOfMemory();
            long loadingBytes = ReservedBytes(other => other != shard && host.Find(other)?.Copy.State != CopyState.Complete);
            if (!mayWait || !isNew || need.Bytes == 0 || memory.UsedBytes + loadingBytes + need.Bytes <= CopySize.MaxFill * limit)
                return Reserve(shard, need);
        }

        // Part of the usage may be evictable, and the loading copies were counted twice.
        Dictionary<int, CopySize> complete = memory.MeasureCopies();
        double freeBytes = (CopySize.MaxFill * memory.GetCapacityBytes(limit)) - complete.Values.Sum(static size => size.NonEvictableBytes);
        lock (_lock)
        {
            freeBytes -= ReservedBytes(other => other != shard && !complete.ContainsKey(other));
            return need.Bytes <= freeBytes
                ? Reserve(shard, need)
                : $"it needs {MiB(need.Bytes)}, and {MiB(Math.Max(freeBytes, 0))} of the silo's {MiB(limit)} are free";
        }
    }

    private string? Reserve(int shard, SyncNeed need)
    {
        _reserved[shard] = (need.Bytes, time.NowMs);
        return null;
    }

    private long ReservedBytes(Func<int, bool> counts) => _reserved.Where(one => counts(one.Key)).Sum(static one => one.Value.Bytes);

    private void RemoveEndedReservations()
    {
        foreach ((int shard, (_, long atMs)) in _reserved)
        {
            if (time.NowMs - atMs > StartMs && host.Find(shard)?.Replica is null)
                _reserved.Remove(shard);
        }
    }

    private string DescribeOutOfMemory() => $"the process ran out of memory during the load, with {MiB(memory.UsedBytes)} of data";

    private void Report(int shard, string reason)
    {
        string problem = $"Silo {conditions.SiloName} lacks the memory for a copy of shard {shard}: {reason}.";
        if (!conditions.Raise(Condition.SyncLacksMemory, SubjectOf(shard), problem, RefusalTime))
            return;
        LogLacksMemory(shard, reason);
        events.Add(EventKind.SyncFailed, EventSeverity.Warning, shard, 0, $"the sync waits for memory: {reason}");
    }

    [LoggerMessage(EventId = 2890, Level = LogLevel.Warning,
        Message = "Shard {Shard}: this silo lacks the memory for a copy: {Reason}. Add silos, raise Grid:MemoryMax, or delete entries")]
    private partial void LogLacksMemory(int shard, string reason);
}
