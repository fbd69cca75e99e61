using System.ComponentModel;
using Orleans.Concurrency;

namespace Grid.Client.Contracts.Operator;

/// <summary>The operator API that the <c>grid</c> command-line tool uses. The grain key is 0.</summary>
[Alias("Grid.IGridOperatorGrain")]
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IGridOperatorGrain : IGrainWithIntegerKey
{
    /// <summary>Returns the current status of all silos, shards and copies.</summary>
    /// <remarks>
    /// A silo that does not respond within a second is listed without copies. The short timeout lets the caller retry a lost call.
    /// </remarks>
    [Alias("GetStatus")]
    [AlwaysInterleave]
    [ResponseTimeout("00:00:10")]
    Task<ClusterStatus> GetStatusAsync();

    /// <summary>Returns the recent events that the silos retain.</summary>
    /// <remarks>The result lists the silos that did not respond within a second.</remarks>
    [Alias("GetEvents")]
    [AlwaysInterleave]
    Task<EventPage> GetEventsAsync(EventQuery query);

    /// <summary>Returns each silo's per-second samples for the last few minutes.</summary>
    /// <param name="after">The time after which to return samples, or null for all retained samples.</param>
    [Alias("GetSamples")]
    [AlwaysInterleave]
    Task<IReadOnlyList<SiloSamples>> GetSamplesAsync(DateTimeOffset? after);

    /// <summary>Returns keyspace statistics.</summary>
    /// <param name="name">A keyspace to report with per-shard details, or null for all keyspaces without them.</param>
    [Alias("GetKeyspaces")]
    [AlwaysInterleave]
    Task<KeyspacePage> GetKeyspacesAsync(string? name);

    /// <summary>
    /// Returns diagnostics about each silo's process, machine and settings, or the error if it does not respond within a second.
    /// </summary>
    [Alias("Examine")]
    [AlwaysInterleave]
    Task<IReadOnlyList<SiloExamination>> ExamineAsync();

    /// <summary>Returns the content digest of every copy of a shard.</summary>
    /// <remarks>
    /// Copies at the same offset must have the same digest. The digest is computed in slices between writes, and is retried a limited
    /// number of times if the copy changes.
    /// </remarks>
    [Alias("Digest")]
    [AlwaysInterleave]
    Task<IReadOnlyList<CopyDigest>> DigestAsync(int shard);

    /// <summary>Drops a replica, which then recovers with a full sync. Use this to repair a copy or to test a full sync.</summary>
    /// <returns>Null on success, or the reason for the failure.</returns>
    [Alias("DropReplica")]
    [AlwaysInterleave]
    Task<string?> DropReplicaAsync(int shard, string silo);

    /// <summary>
    /// Drains a silo by handing over its primaries and moving its copies to other silos where possible. The silo stays in the cluster until
    /// it is stopped.
    /// </summary>
    /// <param name="silo">The silo's address and generation.</param>
    /// <param name="draining">False to cancel the drain.</param>
    /// <returns>Null if the silo accepted the change, or the reason for the failure.</returns>
    [Alias("SetDraining")]
    [AlwaysInterleave]
    Task<string?> SetDrainingAsync(string silo, bool draining);

    /// <summary>
    /// Performs the next step in moving a shard's primary to a silo. Call this until it completes or fails. If the silo has no copy, one is
    /// created to replace the old primary's copy. The shard is then excluded from rebalancing until its epoch ends or
    /// <see cref="ReleaseShardAsync"/> is called.
    /// </summary>
    /// <param name="shard">The shard.</param>
    /// <param name="silo">The silo's address and generation.</param>
    [Alias("MoveShard")]
    [AlwaysInterleave]
    Task<MoveProgress> MoveShardAsync(int shard, string silo);

    /// <summary>Returns a manually moved shard to the rebalancer.</summary>
    /// <returns>Null on success, or the reason for the failure.</returns>
    [Alias("ReleaseShard")]
    [AlwaysInterleave]
    Task<string?> ReleaseShardAsync(int shard);

    /// <summary>Reports what accepting the loss of a shard would do, without changing anything.</summary>
    [Alias("PlanLoss")]
    [AlwaysInterleave]
    Task<LossReport> PlanLossAsync(int shard);

    /// <summary>
    /// Recovers a shard that has no in-sync copy, from the best surviving complete copy or as an empty shard. This starts a new lineage, so
    /// other copies need a full sync. Waits for one lease period before deciding.
    /// </summary>
    /// <returns>The result. <see cref="LossReport.Obstacle"/> gives the reason if nothing was done.</returns>
    [Alias("AcceptLoss")]
    [AlwaysInterleave]
    Task<LossReport> AcceptLossAsync(int shard);

    /// <summary>
    /// Migrates the cluster metadata to the store that all silos have configured as their next one. Call this until it completes or fails.
    /// The migration needs no downtime and resumes after an interruption.
    /// </summary>
    /// <param name="begin">False to only query the progress.</param>
    [Alias("MoveRecords")]
    [AlwaysInterleave]
    [ResponseTimeout("00:01:00")]
    Task<RecordsMove> MoveRecordsAsync(bool begin);

    /// <summary>Opens an export of a shard's current data, from a replica if there is one.</summary>
    [Alias("OpenExport")]
    [AlwaysInterleave]
    Task<IExportGrain> OpenExportAsync(int shard);

    /// <summary>Returns the transactions in doubt and the keys with the most conflicts.</summary>
    /// <param name="minAgeMs">The age below which a transaction is not listed.</param>
    [Alias("GetTransactions")]
    [AlwaysInterleave]
    Task<TransactionReport> GetTransactionsAsync(int minAgeMs);

    /// <summary>Returns the marks of the primaries that hold their leases, ordered by shard.</summary>
    [Alias("GetMarks")]
    [AlwaysInterleave]
    [ResponseTimeout("00:00:05")]
    Task<IReadOnlyList<ShardMark>> GetMarksAsync();

    /// <summary>Stops transactions across shards from starting for at most two seconds, or resumes them.</summary>
    [Alias("PauseTransactions")]
    [AlwaysInterleave]
    [ResponseTimeout("00:00:05")]
    Task PauseTransactionsAsync(bool isPaused);
}

/// <summary>An export in progress, which returns the exact state of one copy at one offset in pages.</summary>
[Alias("Grid.IExportGrain")]
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IExportGrain : IGrainWithStringKey
{
    /// <summary>Starts the export and captures the state to send.</summary>
    /// <returns>The source silo and the number of entries.</returns>
    [Alias("Begin")]
    Task<ExportStart> BeginAsync();

    /// <summary>Returns the next page. Call this until <see cref="ExportPage.Done"/>. An export that is idle for a minute ends.</summary>
    /// <exception cref="InvalidOperationException">The export ended, or its copy was dropped. Start a new export.</exception>
    [Alias("Next")]
    ValueTask<ExportPage> NextAsync();
}
