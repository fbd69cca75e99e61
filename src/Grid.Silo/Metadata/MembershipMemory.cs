using Grid.Node.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Metadata;

/// <summary>
/// Caches the Orleans membership table and restores it if the store loses it. Otherwise, new silos would form a separate cluster, and
/// running silos would conclude from a newer table without their rows that they are dead.
/// </summary>
/// <remarks>
/// The table is considered lost if it has no row for this silo while the silo is active: rows of active silos are never removed, and a dead
/// silo keeps its row. Missing rows are inserted one at a time by compare-and-set on the table version. The version is then raised above
/// the one that the silos know, because they ignore older versions. Any number of silos may do this concurrently.
/// </remarks>
internal sealed partial class MembershipMemory(
    IServiceProvider services,
    IClusterMembershipService cluster,
    ILocalSiloDetails local,
    ILogger<MembershipMemory> logger,
    TimeProvider time)
{
    private const int PollPeriodMs = 5000;

    /// <summary>How long the version stays low so that missing silos whose rows this silo does not have can restore their own.</summary>
    private const int OthersTimeMs = 10_000;

    private readonly IMembershipTable? _table = services.GetService<IMembershipTable>();
    private MembershipTableData? _known;
    private MembershipVersion _seen;
    private long _polledAtMs = long.MinValue / 2;
    private long _lostAtMs;

    /// <summary>
    /// The timeout for one call to the table. Providers wait much longer for an unreachable server, which would block the caller's other
    /// checks.
    /// </summary>
    internal TimeSpan AttemptTimeMax { get; init; } = StoreAttempt.TimeMax;

    /// <summary>Checks the table if the membership has changed, the store has lost data, or the last check is old.</summary>
    /// <param name="isLost">Whether the store has lost other data.</param>
    /// <param name="stopping">Cancels the check.</param>
    /// <returns>True if the table was lost and has been restored.</returns>
    public async Task<bool> InspectAsync(bool isLost, CancellationToken stopping)
    {
        ClusterMembershipSnapshot view = cluster.CurrentSnapshot;
        long nowMs = time.NowMs;
        if (_table is null || view.GetSiloStatus(local.SiloAddress) != SiloStatus.Active || (!isLost && _lostAtMs == 0 && _seen == view.Version && nowMs - _polledAtMs < PollPeriodMs))
            return false;
        MembershipTableData table = await ReadAsync(_table, stopping);
        if (_lostAtMs == 0 && table.TryGet(local.SiloAddress) is not null)
        {
            (_known, _seen, _polledAtMs) = (table, view.Version, nowMs);
            return false;
        }

        if (_known is null)
            return false;
        if (_lostAtMs == 0)
        {
            _lostAtMs = nowMs;
            LogLost(_known.Members.Count, table.Version.Version);
        }

        if (!await WriteBackAsync(table, _known, view, nowMs - _lostAtMs >= OthersTimeMs, stopping))
            return false;
        (_lostAtMs, _polledAtMs) = (0, long.MinValue / 2);
        await cluster.Refresh(default, stopping).AsTask().WaitAsync(AttemptTimeMax, stopping);
        LogWrittenBack(_known.Members.Count);
        return true;
    }

    /// <summary>
    /// Reads the table, and initializes it if the read fails. An emptied table has no version, without which some providers cannot read or
    /// write. The store itself has just responded.
    /// </summary>
    private async Task<MembershipTableData> ReadAsync(IMembershipTable table, CancellationToken stopping)
    {
        try
        {
            return await table.ReadAllAsync(stopping).WaitAsync(AttemptTimeMax, stopping);
        }
        catch (Exception failure) when (_known is not null && failure is not TimeoutException && !stopping.IsCancellationRequested)
        {
            LogNotRead(failure);
            await table.InitializeMembershipTableAsync(tryInitTableVersion: true, stopping).WaitAsync(AttemptTimeMax, stopping);
            return await table.ReadAllAsync(stopping).WaitAsync(AttemptTimeMax, stopping);
        }
    }

    /// <returns>True once the table has all silos, in a version that all silos accept.</returns>
    private async Task<bool> WriteBackAsync(MembershipTableData table, MembershipTableData known, ClusterMembershipSnapshot view, bool waitsForOthers, CancellationToken stopping)
    {
        foreach ((MembershipEntry entry, string _) in known.Members)
        {
            while (table.TryGet(entry.SiloAddress) is null)
            {
                stopping.ThrowIfCancellationRequested();
                await _table!.InsertRowAsync(entry, table.Version.Next(), stopping).WaitAsync(AttemptTimeMax, stopping);
                table = await _table.ReadAllAsync(stopping).WaitAsync(AttemptTimeMax, stopping);
            }
        }

        bool all = view.Members.Values.All(member => member.Status is SiloStatus.Dead || table.TryGet(member.SiloAddress) is not null);
        if (!all && !waitsForOthers)
            return false;
        while (table.Version.Version <= view.Version.Value)
        {
            stopping.ThrowIfCancellationRequested();
            (MembershipEntry own, string etag) = table.TryGet(local.SiloAddress)!;
            await _table!.UpdateRowAsync(own, etag, table.Version.Next(), stopping).WaitAsync(AttemptTimeMax, stopping);
            table = await _table.ReadAllAsync(stopping).WaitAsync(AttemptTimeMax, stopping);
        }

        return true;
    }

    [LoggerMessage(EventId = 2227, Level = LogLevel.Warning,
        Message = "Failed to read the membership table; reinitializing its version in case the table was emptied")]
    private partial void LogNotRead(Exception failure);

    [LoggerMessage(EventId = 2228, Level = LogLevel.Error,
        Message = "The membership table has lost this silo's row: it was emptied or evicted (version {Version}). Restoring the {Members} rows that this silo knows")]
    private partial void LogLost(int members, int version);

    [LoggerMessage(EventId = 2229, Level = LogLevel.Warning, Message = "Restored the {Members} rows of the membership table")]
    private partial void LogWrittenBack(int members);
}
