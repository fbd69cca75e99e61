using Grid.Client.Contracts.Operator;
using Grid.Consensus;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Silo.Events;
using Grid.Silo.Metadata.Migration;
using Grid.Silo.Records;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>
/// Polls the store for the cluster state, and immediately restores and reports it if it is missing. A store that evicts keys or was emptied
/// has also lost the membership and the shard records, so the next silo to start would bootstrap a second, empty cluster.
/// </summary>
internal sealed partial class ClusterWatch(
    IServiceProvider services, ClusterBootstrap bootstrap, ShardRecordStore records, CopyHost host, TimeProvider time, ILogger<ClusterWatch> logger)
{
    /// <summary>The store counts as healthy again after this long without another loss.</summary>
    private const int QuietMs = 5000;

    /// <summary>
    /// The poll interval for the embedded store, which loses data only when an operator renews it, and renewals are detected directly.
    /// </summary>
    private const int SeldomMs = 5000;

    /// <summary>Bootstrap waits for two of these periods (<see cref="ClusterBootstrap.ClaimTime"/>).</summary>
    internal static readonly TimeSpan Period = TimeSpan.FromMilliseconds(500);

    /// <summary>A pending format level that stays unchanged for this long was abandoned by its silo, and would prevent a rollback.</summary>
    private const int AbandonedMs = 10_000;

    private const string Marking = "cluster's mark";
    private const string Leveling = "format level";

    private readonly FailureReporter _failureReports = services.GetRequiredService<FailureReporter>();
    private readonly MembershipMemory _members = ActivatorUtilities.CreateInstance<MembershipMemory>(services);
    private readonly RegisterNode? _node = services.GetService<NextRecords>() is null ? services.GetService<RegisterNode>() : null;
    private volatile string? _problem;
    private long _reportedAtMs = long.MinValue / 2;
    private long _polledAtMs = long.MinValue / 2;
    private long _renewedAtMs = long.MinValue / 2;
    private long _renewals;
    private (string? Tag, long Since) _pending;

    /// <summary>The unrepaired problem with the cluster state, or null if there is none.</summary>
    public string? Problem => _problem;

    /// <summary>Polls until the silo stops.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        // Do not wait for the first poll: the silo may stop before it, with acknowledged writes on its disk.
        if (bootstrap.Known is { } known)
            Keep(known);
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            long nowMs = time.NowMs;
            if (!IsDue(nowMs))
                continue;
            try
            {
                await InspectAsync(stopping);
                _polledAtMs = nowMs;
            }
            catch (InconsistentStateException)
            {
                // Another silo restored the state. The next poll reads it.
            }
            catch (Exception failure) when (!stopping.IsCancellationRequested)
            {
                LogLoadFailed(failure);
            }
        }
    }

    private bool IsDue(long nowMs)
    {
        if (_node?.Set is not { } set)
            return true;
        if (set.Renewals != _renewals)
            (_renewals, _renewedAtMs) = (set.Renewals, nowMs);
        return nowMs - _polledAtMs >= SeldomMs || nowMs - Math.Max(_renewedAtMs, records.LostAtMs) <= QuietMs;
    }

    /// <summary>Polls once.</summary>
    internal async Task InspectAsync(CancellationToken stopping)
    {
        StoredCluster found = await ReadAsync(stopping);
        if (!found.State.Bootstrapped)
            await WriteBackAsync(found);
        else if (bootstrap.Owner.WhyForeign(found.State) is { } foreign)
            Announce(foreign);
        else
            await AcceptAsync(found);
        if (!bootstrap.Store.IsDevelopment)
            await _members.InspectAsync(isLost: time.NowMs - records.LostAtMs <= QuietMs, stopping);
    }

    /// <summary>
    /// Reads the state and reports the outcome. This detects a store outage quickly, because shard records are read only on a change or
    /// every ten seconds.
    /// </summary>
    private async Task<StoredCluster> ReadAsync(CancellationToken stopping)
    {
        try
        {
            StoredCluster found = await bootstrap.Store.ReadAsync();
            records.NoteRead();
            return found;
        }
        catch (Exception failure) when (!stopping.IsCancellationRequested)
        {
            records.NoteNotRead(null, failure);
            throw;
        }
    }

    private async Task AcceptAsync(StoredCluster found)
    {
        _problem = null;
        ClusterState state = found.State;
        if (state.LostUnixMs > bootstrap.Known!.LostUnixMs)
        {
            records.NoteLost(EventSeverity.Error, null, "another silo found that the metadata store lost data; this silo is checking its shard records");
            _reportedAtMs = records.LostAtMs;
        }

        // Only primaries notice a missing shard record. The timestamp in the state notifies the other silos.
        bool isLost = records.LostAtMs > _reportedAtMs;
        bool isUnsigned = state.ClusterId.Length == 0 && HasPrimaries();
        bool isUnnamed = state.Founding.Length == 0 && HasPrimaries();

        // Any rewrite withdraws a pending format level, and restores a level that the store has lost.
        bool isLevelLost = bootstrap.Store.Format.Level > Math.Max(state.FormatLevel, FormatLevels.Initial);
        if (isLost || isUnsigned || isUnnamed || isLevelLost || IsAbandoned(found))
        {
            long lostAtMs = records.LostAtMs;
            ClusterState next = new()
            {
                ShardCount = state.ShardCount,
                Bootstrapped = true,
                ServiceId = state.ServiceId,
                ClusterId = state.ClusterId,
                LostUnixMs = isLost ? NextLoss(state) : state.LostUnixMs,
                Founding = isUnnamed ? ClusterIdentity() : state.Founding,
            };
            await bootstrap.Store.WriteAsync(found, isUnsigned ? bootstrap.Owner.Sign(next) : next);
            _reportedAtMs = lostAtMs;
        }

        bootstrap.Known = found.State;
        Keep(found.State);
        AdoptLevel(found.State);
        if (time.NowMs - records.LostAtMs > QuietMs)
            records.NoteKept();
    }

    private bool IsAbandoned(StoredCluster found)
    {
        if (found.State.PendingFormatLevel == 0)
            return false;
        if (_pending.Tag != found.ETag)
            _pending = (found.ETag, time.GetTimestamp());
        return time.GetElapsedTime(_pending.Since).TotalMilliseconds >= AbandonedMs;
    }

    private void AdoptLevel(ClusterState state)
    {
        if (bootstrap.Store.Format.Adopt(state.FormatLevel) is { } failure)
            _failureReports.Failed(Leveling, EventSeverity.Warning, null, $"the silo cannot save the format level to disk: {failure}");
        else
            _failureReports.Works(Leveling, null, "the silo saved the format level to disk");
    }

    private void Keep(ClusterState state)
    {
        try
        {
            bootstrap.Mark.Keep(state);
            _failureReports.Works(Marking, null, "the silo saved the cluster identity to disk");
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _failureReports.Failed(Marking, EventSeverity.Warning, null, $"the silo cannot save the cluster identity to disk: {failure.Message}");
        }
    }

    /// <summary>Picks a bootstrap ID, because an earlier version bootstrapped the cluster or dropped its ID.</summary>
    private string ClusterIdentity() => bootstrap.Known!.Founding is { Length: > 0 } known ? known : bootstrap.Mark.Founding is { Length: > 0 } kept ? kept : Guid.NewGuid().ToString("N");

    /// <summary>
    /// Returns a timestamp later than the previous loss even if the clock was set back, so that other silos notice the new loss.
    /// </summary>
    private long NextLoss(ClusterState state) => Math.Max(state.LostUnixMs + 1, time.GetUtcNow().ToUnixTimeMilliseconds());

    /// <summary>
    /// Only a silo of the owning cluster can host primaries. A silo of another cluster would consider all of their silos dead.
    /// </summary>
    private bool HasPrimaries() => host.All.Any(static copy => copy.Primary is { IsDown: false });

    /// <summary>Restores the state. The first writer wins, and any claim for a new cluster is overwritten.</summary>
    private async Task WriteBackAsync(StoredCluster found)
    {
        const string lost = "the metadata store has lost the cluster state: it evicts keys, was emptied, or restarted empty. The silos are restoring what they know; until then, a restart may lose shards";
        _problem = lost;
        records.NoteLost(EventSeverity.Error, null, lost);
        ClusterState next = bootstrap.Owner.Sign(new ClusterState
        {
            ShardCount = bootstrap.Known!.ShardCount,
            Bootstrapped = true,
            LostUnixMs = NextLoss(bootstrap.Known),
            Founding = bootstrap.Known.Founding,
        });
        await bootstrap.Store.WriteAsync(found, next);
        bootstrap.Known = next;
        _reportedAtMs = records.LostAtMs;
        _problem = null;
        LogWrittenBack(next.ShardCount);
    }

    private void Announce(string problem)
    {
        if (_problem == problem)
            return;
        _problem = problem;
        LogForeign(problem);
        services.GetRequiredService<EventRing>().Add(EventKind.Failure, EventSeverity.Error, problem);
    }

    [LoggerMessage(EventId = 2209, Level = LogLevel.Error,
        Message = "The metadata store had lost the state of this cluster of {Shards} shards; this silo restored it. The store must not evict keys (maxmemory-policy noeviction) or be emptied while silos are running")]
    private partial void LogWrittenBack(int shards);

    [LoggerMessage(EventId = 2210, Level = LogLevel.Error, Message = "{Problem}")]
    private partial void LogForeign(string problem);

    [LoggerMessage(EventId = 2211, Level = LogLevel.Debug, Message = "Failed to check the cluster state in the metadata store; retrying")]
    private partial void LogLoadFailed(Exception failure);
}
