using System.Diagnostics;
using Grid.Node.Telemetry;
using Grid.Replication.Replica;
using Grid.Transport.Telemetry;

namespace Grid.Node.FullSync;

/// <summary>
/// Measures and traces a replica's sync from its attach to its end. The trace covers the sync window and the snapshot on the primary, and
/// the load on the replica.
/// </summary>
/// <remarks>Not thread-safe. Called from the replica's steps, or from its grain when no more steps can run.</remarks>
internal sealed class ReplicaSync(int shard, string silo, SyncInstruments instruments)
{
    private Activity? _sync;
    private Activity? _load;
    private long _began;

    /// <summary>The traceparent to send to the primary, or null if the trace is not recorded.</summary>
    public string? TraceParent => _sync?.Id;

    /// <summary>Handles a replica's event.</summary>
    public void On(ReplicaEvent what)
    {
        switch (what)
        {
            case ReplicaEvent.Attaching:
                Begin();
                break;
            case ReplicaEvent.PartialResync:
                End("partial", "completed");
                break;
            case ReplicaEvent.LoadBegan or ReplicaEvent.DeltaBegan when _sync is { } sync:
                _load = GridSpans.Start("grid.sync.load", ActivityKind.Internal, sync.Context, Tags());
                break;
            case ReplicaEvent.LoadEnded:
                End("full", "completed");
                break;
            case ReplicaEvent.LoadDropped:
                End("full", "dropped");
                break;
            case { } failed when failed.IsFailedLoad():
                End("full", "failed");
                break;
            case { } when ReplicationInstruments.DeltaOutcomeOf(what) is { } outcome:
                End("delta", outcome);
                break;
        }
    }

    /// <summary>Ends any sync in progress.</summary>
    public void Drop()
    {
        GridSpans.Stop(_load, "dropped");
        GridSpans.Stop(_sync, "dropped");
        _load = _sync = null;
        _began = 0;
    }

    private void Begin()
    {
        Drop();
        _began = Stopwatch.GetTimestamp();
        if (GridSpans.Source.HasListeners() && GridSpans.Start("grid.sync", ActivityKind.Client, default, Tags()) is { Recorded: true } span)
            _sync = span;
    }

    private void End(string kind, string outcome)
    {
        if (_began == 0)
            return;
        instruments.OnSynced(kind, outcome, Stopwatch.GetElapsedTime(_began));
        string? error = outcome == "completed" ? null : outcome;
        _sync?.SetTag(GridAttributes.SyncKind, kind);
        GridSpans.Stop(_load, error);
        GridSpans.Stop(_sync, error);
        _load = _sync = null;
        _began = 0;
    }

    private KeyValuePair<string, object?>[] Tags() => [new(GridAttributes.Shard, shard), new(GridAttributes.Silo, GridAttributes.EndpointOf(silo))];
}
