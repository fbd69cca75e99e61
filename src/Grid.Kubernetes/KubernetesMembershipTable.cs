using Grid.Consensus;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Kubernetes;

/// <summary>Stores the Orleans membership table in one ConfigMap, with each silo's heartbeat in a key of its own.</summary>
/// <remarks>Thread-safe. Orleans limits the number of dead rows, and only the other rows have a heartbeat.</remarks>
internal sealed partial class KubernetesMembershipTable(
    ObjectStore store,
    ObjectNames names,
    IOptions<ClusterOptions> cluster,
    IOptions<ClusterMembershipOptions> membership,
    TimeProvider time,
    ILogger<KubernetesMembershipTable> logger) : DocumentTable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    private readonly ObjectName _name = names.OfMembers(cluster.Value.ClusterId);
    private long _heartbeatTicks;

    /// <summary>Waits for the API server. A pod that exited instead would be restarted up to five minutes after the outage.</summary>
    /// <exception cref="OrleansConfigurationException">The role lacks a permission.</exception>
    public override async Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken)
    {
        long began = time.GetTimestamp();
        TimeSpan maxWait = membership.Value.MaxJoinAttemptTime;
        for (bool isFirst = true; ; isFirst = false)
        {
            try
            {
                await store.ReadAsync(_name, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (UnauthorizedAccessException denied)
            {
                throw new OrleansConfigurationException(denied.Message);
            }
            catch (Exception failure) when (failure is IOException or TimeoutException && time.GetElapsedTime(began) < maxWait)
            {
                if (isFirst)
                    LogWaiting(maxWait.TotalSeconds, failure.Message);
            }

            await Task.Delay(RetryDelay, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Keeps the times increasing even if the clock is set back, because only the latest time counts.</summary>
    public override Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        long ticks = Math.Max(Math.Max(entry.IAmAliveTime.Ticks, entry.StartTime.Ticks), Volatile.Read(ref _heartbeatTicks) + 1);
        Volatile.Write(ref _heartbeatTicks, ticks);
        return store.WriteHeartbeatAsync(_name, entry.SiloAddress.ToParsableString(), ticks, cancellationToken);
    }

    protected override async Task<MembershipDocument> ReadAsync(CancellationToken cancellation)
    {
        StoredObject stored = await store.ReadAsync(_name, cancellation).ConfigureAwait(false);
        MembershipRows rows = RowsOf(stored);
        return new MembershipDocument(
            rows,
            stored.Tag,
            rows.Rows.ToDictionary(static row => row.Silo, row => stored.Heartbeats.GetValueOrDefault(ObjectStore.HeartbeatKey(row.Silo))));
    }

    protected override async Task<bool> ChangeAsync(TableVersion next, RowChange change, CancellationToken cancellation)
    {
        try
        {
            return await store.TryWriteAsync(_name, next.VersionEtag, Change, cancellation).ConfigureAwait(false) is not null;
        }
        catch (UnauthorizedAccessException denied)
        {
            // Orleans retries for five minutes before it logs anything.
            LogDenied(denied.Message);
            throw;
        }

        StoredChange? Change(StoredObject stored) => change(RowsOf(stored).Rows) is { } rows
            ? new StoredChange(
                new MembershipRows { Version = next.Version, Rows = rows }.ToBytes(),
                rows.Where(static row => row.Status != nameof(SiloStatus.Dead)).Select(static row => ObjectStore.HeartbeatKey(row.Silo)))
            : null;
    }

    private MembershipRows RowsOf(StoredObject stored) => ObjectStore.Decode(_name, () => MembershipRows.Parse(stored.Value));

    [LoggerMessage(EventId = 2247, Level = LogLevel.Error, Message = "The silo can't change the membership: {Reason}")]
    private partial void LogDenied(string reason);

    [LoggerMessage(EventId = 2246, Level = LogLevel.Warning, Message = "Waiting up to {Seconds} s for the API server: {Reason}")]
    private partial void LogWaiting(double seconds, string reason);
}
