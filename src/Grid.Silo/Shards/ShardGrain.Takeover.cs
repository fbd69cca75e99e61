using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Node.Primaries;
using Grid.Replication.Copies;
using Grid.Silo.Metadata;
using Grid.Silo.Shards;

namespace Grid.Silo.Grains;

/// <content>Takeover: the start of a term.</content>
internal sealed partial class ShardGrain
{
    /// <summary>Returns null once the shard has a primary, or the reason why it has none.</summary>
    private ValueTask<string?> WaitForPrimaryAsync()
    {
        if (_primary is null)
            return _attempts!.WaitAsync();
        _ = _record!.PollWhenDueAsync();
        return default;
    }

    /// <summary>
    /// Starts the term. Returns false if the copy has a new owner: while older leases were expiring, the previous primary may have started
    /// a replica on it. That replica is allowed, because its attach notifies the previous primary that its term is over.
    /// </summary>
    private bool BeginTerm(TakenCopy taken)
    {
        (_, HostedCopy hosted, ShardCopy copy, long token, StoredRecord stored) = taken;
        lock (copy.Gate)
        {
            if (!copy.IsOwnedBy(token))
                return false;
            _hosted = hosted;
            _host = node.CreatePrimary(copy, token, stored.Record, this, commands.Host, new GrainTurns(_turns), WorkerThreads.Instance);
            _primary = _host.Primary;
            _record = new PrimaryRecord(_primary, this, records, stored.ETag, reports, time);
            _snapshots = new PrimarySnapshots(_shard, _primary, this, new CopyTurns(copy, _turns), _streams!, syncs, settings, reports, time);
            hosted.Primary = _primary;
            hosted.Persisted = _host.Persisted;
            hosted.IsPinned = false;
        }

        Run((primary, ledger, _) => primary.ShareLimits(ledger, () => _wakes!.Wake()), usage.Ledger);
        Run(static (primary, others, _) => primary.ConnectShards(others), messenger);
        cluster.Start(_host.Primary, this);
        if (_primary is not null)
            node.Primaries.Add(_host);

        // The shutdown notification fires only once and may have fired before the term started.
        if (cluster.SiloEnds.IsCancellationRequested)
            StepDown("the silo is stopping");
        return true;
    }

    /// <summary>
    /// Ends an activation that is on the wrong silo; Orleans forwards its pending calls. It must not migrate: a migration waits for the
    /// target, which may be paused or may be migrating its own activation here, and blocks this silo's takeover meanwhile.
    /// </summary>
    /// <remarks>
    /// The request must not come from a turn. While the grain is activating, Orleans would complete the deactivation inside the request,
    /// and then mark the dead activation as deactivating again. It would never forward a call that arrives at that moment.
    /// </remarks>
    private async Task MoveOnAsync()
    {
        EndWork();
        DeactivationReason reason = new(DeactivationReasonCode.ApplicationRequested, "The shard belongs on another silo.");
        await Task.Run(() => GrainContext.Deactivate(reason));
        takeover.Wake(_shard);
    }
}
