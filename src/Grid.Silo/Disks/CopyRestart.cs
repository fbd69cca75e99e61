using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Files;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Silo.Events;
using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Disks;

/// <summary>
/// Restores the silo's copies from disk on all CPUs before the silo joins the cluster, then starts the journal writer. At shutdown, flushes
/// the remaining writes after all work on the copies has ended.
/// </summary>
/// <remarks>The silo's metadata voter and health endpoint are available during the restore.</remarks>
internal sealed partial class CopyRestart(
    CopyDisk disk,
    CopyHost host,
    CopyWriter writer,
    CopyBases bases,
    BacklogArchiver archiver,
    LastRun lastRun,
    IJournalEnd end,
    PagePool pages,
    GridSettings settings,
    EventRing events,
    IOptions<ClusterOptions> cluster,
    TimeProvider time,
    ILogger<CopyRestart> logger,
    PredecessorWait? predecessor = null) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    /// <summary>After the silo's connections start, and before other silos see it.</summary>
    private const int Stage = ServiceLifecycleStage.RuntimeServices;

    private const long AmpleBytes = 16L * PagePool.SlabBytes;

    private static readonly TimeSpan RejectionLogPeriod = TimeSpan.FromSeconds(5);

    /// <summary>How long shutdown waits for a canceled checkpoint to stop.</summary>
    private static readonly TimeSpan BaseEndTime = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _dropped = new();
    private Task? _ahead;
    private FileFolder? _folder;
    private CopyJournal? _journal;

    /// <summary>The time by which the directory's previous process had exited, and so had stopped granting leases.</summary>
    private long _heldSinceMs;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle)
    {
        if (disk.Folder is not { } folder)
            return;

        // The files are private to this silo, so read them while the rest of it starts.
        _ahead = BeginRestore(folder, _dropped.Token);
        lifecycle.Subscribe(nameof(CopyRestart), Stage, cancellation => StartAsync(folder, cancellation), StopAsync);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _dropped.Cancel();
        _ahead?.ContinueWith(static _ => { }, TaskScheduler.Default).Wait();
        _dropped.Dispose();
        archiver.Dispose();

        // A silo that failed to start may not have been stopped. If the writer is blocked on the disk, keep the directory locked until the
        // process exits, so that no other process writes to it.
        if (!writer.End())
            return;
        _journal?.Dispose();
        _folder?.Dispose();
    }

    private async Task StartAsync(string folder, CancellationToken cancellation)
    {
        await using (cancellation.Register(_dropped.Cancel))
        {
            await _ahead!.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // Retry, because the previous process may have exited or disk space may have been freed.
            for (bool retries = true; retries && _ahead.IsFaulted && _folder is null;)
            {
                _ahead = BeginRestore(folder, _dropped.Token);
                await _ahead.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                retries = predecessor is not null && PredecessorWait.IsLocked(_ahead.Exception)
                    && await predecessor.PauseAsync($"The directory {folder}", cancellation);
            }

            await _ahead;
        }

        bases.Start(_folder!);
        archiver.Start(Path.Combine(Path.GetDirectoryName(folder)!, "backlog"));
        writer.RoundEnded += archiver.OnJournaled;
        writer.RoundEnded += lastRun.OnRoundEnded;
        writer.Start(_journal!);
    }

    private Task BeginRestore(string folder, CancellationToken cancellation) =>
        Task.Factory.StartNew(() => Restore(folder, cancellation), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <exception cref="OrleansConfigurationException">The directory cannot be used or belongs to another silo or cluster.</exception>
    private void Restore(string folder, CancellationToken cancellation)
    {
        disk.Restoring = "it is opening its data on disk";
        try
        {
            _folder = FileFolder.Open(folder);

            // A data directory that a version before 0.4.0 has created is readable by all users.
            PrivateFiles.Restrict(Path.GetDirectoryName(folder)!);
            _heldSinceMs = time.NowMs;
            disk.CheckHistory();
            lastRun.Load();
            _journal = CopyJournal.Open(_folder, new JournalOptions
            {
                Cluster = cluster.Value.ClusterId,
                Clock = () => SiloClock.Of(time).Moment,
                ForAll = (count, act) => DedicatedParallel.Run(count, act, cancellation),
            });
            disk.LastFlush = _journal.LastMoment;
            if (_journal.LastMoment is { } last && SiloClock.Of(time).GoOn(last) is var setMs and not 0)
                LogClockSet(TimeSpan.FromMilliseconds(Math.Abs(setMs)), setMs > 0 ? "behind" : "ahead of");
            if (_journal.Found.FirstOrDefault(found => found.Shard >= settings.Current.ShardCount) is { } beyond)
                throw new JournalRefusedException($"it contains data of shard {beyond.Shard}, but the cluster is configured with {settings.Current.ShardCount} shards ({GridConstants.ConfigurationSection}:{nameof(GridOptions.ShardCount)}); the shard count of a cluster cannot be changed");
            foreach (string damage in _journal.Damages)
            {
                LogCorruption(folder, damage);
                events.Add(EventKind.Damage, EventSeverity.Error, $"corruption in {folder}: {damage}");
            }

            host.Sessions.RestoringCopies = _journal.Found.Count;
            Restore(_journal.Found, cancellation);
        }
        catch (JournalRefusedException refused)
        {
            throw new OrleansConfigurationException($"The silo cannot use {folder} ({GridConstants.ConfigurationSection}:{nameof(GridOptions.DataDirectory)}): {refused.Message}", refused);
        }
        catch (IOException failure)
        {
            throw DataDirectoryErrors.Unusable(folder, failure);
        }
        finally
        {
            host.Sessions.RestoringCopies = 0;
            disk.Restoring = null;
        }
    }

    private async Task StopAsync(CancellationToken cancellation)
    {
        // Do not delay the last writes for an unneeded checkpoint. The next start deletes its partial file.
        Task making = bases.StopAsync();
        await end.OnEndedAsync(isFlushed: await Task.Run(writer.End, CancellationToken.None));
        await making.WaitAsync(BaseEndTime, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void Restore(IReadOnlyList<JournaledCopy> found, CancellationToken cancellation)
    {
        if (found.Count == 0)
            return;
        long began = time.GetTimestamp();
        long bytes = found.Sum(SizeOf);
        LogRestores(found.Count, bytes >> 20, disk.Folder!);
        int copies = 0;
        long done = 0, entries = 0, loggedAt = began;

        // Restore the largest copies first, so that all CPUs finish at about the same time.
        JournaledCopy[] ordered = [.. found.OrderByDescending(SizeOf)];
        DedicatedParallel.Run(ordered.Length, next =>
        {
            JournaledCopy one = ordered[next];
            Interlocked.Add(ref entries, Restore(one).Store.Entries);
            int share = (int)(100 * Interlocked.Add(ref done, SizeOf(one)) / Math.Max(1, bytes));
            disk.Restoring = string.Create(CultureInfo.InvariantCulture, $"it is restoring its data from disk, {Interlocked.Increment(ref copies)} of {found.Count} copies so far ({share}%)");
            long lastLogged = Volatile.Read(ref loggedAt);
            if (time.GetElapsedTime(lastLogged) >= RejectionLogPeriod
                && Interlocked.CompareExchange(ref loggedAt, time.GetTimestamp(), lastLogged) == lastLogged)
                LogProgress(copies, found.Count, share);
        }, cancellation);
        double seconds = time.GetElapsedTime(began).TotalSeconds;
        int restored = host.All.Count(static hosted => hosted.Copy.State == CopyState.Complete);
        LogRestored(restored, entries, seconds);
        events.Add(EventKind.Restored, EventSeverity.Info, string.Create(CultureInfo.InvariantCulture, $"restored {restored} copies with {entries:N0} entries from disk in {seconds:0.0} s"));
    }

    private ShardCopy Restore(JournaledCopy found)
    {
        found.Ahead = PrepareIfAmple;
        ShardCopy? copy = found.Restore(id => host.MakeCopy(found.Shard, id ?? Guid.NewGuid()), settings.Current.ToReplicaOptions());
        if (found.Flaw is { } flaw)
        {
            LogFlawed(found.Shard, flaw);
            events.Add(EventKind.Failure, EventSeverity.Error, found.Shard, 0, $"the copy on disk is corrupt and will be resynced from other silos: {flaw}");
        }

        // If nothing is usable, an empty copy reports that, so that a shard recovering from disk does not wait for it.
        copy ??= host.MakeCopy(found.Shard, Guid.NewGuid());
        copy.NoteRestored(new DiskOrigin(found.CopyId, found.Flaw), settings.Current.LeaseMs, _heldSinceMs);
        host.Restore(copy);
        return copy;
    }

    /// <summary>Near the heap's limit, a spare slab of one page size could take the memory that the data needs for another.</summary>
    private void PrepareIfAmple()
    {
        if (pages.Heap?.HasCapacityFor(AmpleBytes) != false)
            pages.Prepare();
    }

    private static long SizeOf(JournaledCopy copy) => copy.LogBytes + (copy.Base?.Bytes ?? 0);

    [LoggerMessage(EventId = 1704, Level = LogLevel.Information,
        Message = "Restoring {Copies} copies ({Megabytes} MB) from {Folder} before joining the cluster")]
    private partial void LogRestores(int copies, long megabytes, string folder);

    [LoggerMessage(EventId = 1705, Level = LogLevel.Warning,
        Message = "This machine's clock was changed and is {By} {Way} the silo's expiry clock. Entries keep their lifetimes, and the expiry clock converges gradually")]
    private partial void LogClockSet(TimeSpan by, string way);

    [LoggerMessage(EventId = 1706, Level = LogLevel.Information,
        Message = "Restored {Copies} of {All} copies from disk, {Percent}% of the data")]
    private partial void LogProgress(int copies, int all, int percent);

    [LoggerMessage(EventId = 1707, Level = LogLevel.Information,
        Message = "Restored {Copies} copies with {Entries} entries from disk in {Seconds:0.0} s")]
    private partial void LogRestored(int copies, long entries, double seconds);

    [LoggerMessage(EventId = 1708, Level = LogLevel.Error,
        Message = "The silo's data in {Folder} is corrupt: {Damage}. Affected copies will be resynced from other silos. Check the disk")]
    private partial void LogCorruption(string folder, string damage);

    [LoggerMessage(EventId = 1709, Level = LogLevel.Error,
        Message = "Shard {Shard}: the copy on disk is corrupt and will be resynced from other silos: {Flaw}")]
    private partial void LogFlawed(int shard, string flaw);
}
