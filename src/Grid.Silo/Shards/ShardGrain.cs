using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Node.Primaries;
using Grid.Node.Requests;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Silo.Commands;
using Grid.Silo.CommandStream;
using Grid.Silo.Contracts;
using Grid.Silo.Keyspaces;
using Grid.Silo.Metadata;
using Grid.Silo.Requests;
using Grid.Silo.Shards;
using Grid.Silo.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;
using Orleans.Placement;

namespace Grid.Silo.Grains;

/// <summary>
/// The primary of a shard. It takes the shard over, owns the <see cref="ShardHost"/> for the term, and executes the effects that need Orleans.
/// </summary>
/// <remarks>Safety relies on the copy's owner token and the epoch, not on Orleans running a single activation.</remarks>
[GrainType(ShardDirectory.ShardType), ShardPlacement, Reentrant, KeepAlive, Immovable]
internal sealed partial class ShardGrain(
    CopyClock clock,
    GridNode node,
    ShardRecordStore records,
    CopyTakeover takeover,
    HandOverSender handOvers,
    ClusterChanges cluster,
    SyncServices syncs,
    LeaseRenewals leases,
    CopyWriter disk,
    OperationMeter operations,
    PrimaryReports reports,
    SyncAdmission admission,
    SiloCommands commands,
    UsageExchange usage,
    ShardSupervisor supervisor,
    ShardMessenger messenger,
    PrimaryMap primaries,
    IOptions<GridZoneOptions> zone,
    GridSettings settings,
    TimeProvider time) : Grain, IShardGrain, IShardReplicationGrain, IPrimaryTurns, IDisposable
{
    private TaskScheduler _turns = TaskScheduler.Default;
    private CancellationTokenRegistration _siloEnds;
    private CopyWaker? _wakes;
    private int _shard;
    private HostedCopy? _hosted;

    /// <summary>The host of the activation's only term. It stays set after the term, and then ignores all steps.</summary>
    private ShardHost? _host;

    /// <summary>The host's primary, until the term ends.</summary>
    private ShardPrimary? _primary;
    private ReplicaStreams? _streams;
    private PrimarySnapshots? _snapshots;
    private PrimaryRecord? _record;
    private TakeoverAttempts? _attempts;

    /// <inheritdoc/>
    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        long shard = this.GetPrimaryKeyLong();
        if (shard < 0 || shard >= settings.Current.ShardCount)
            throw new InvalidOperationException($"Shard {shard} does not exist: the cluster has shards 0 to {settings.Current.ShardCount - 1}.");
        _shard = (int)shard;
        await supervisor.Prepared.WaitAsync(cancellationToken);
        _turns = TaskScheduler.Current;
        _streams = ActivatorUtilities.CreateInstance<ReplicaStreams>(ServiceProvider, _shard, (Action<string, long, string>)OnRefused);
        _attempts = new TakeoverAttempts(_shard, takeover, reports, BeginTerm, MoveOnAsync, time, cluster.SiloEnds);
        _wakes = clock.Wake(_turns, OnTick, TryTick);
        settings.Changed += OnSettingsChanged;

        // Step down immediately rather than on the next tick, because deactivation waits for pending calls.
        _siloEnds = cluster.SiloEnds.Register(() => Post(() => StepDown("the silo is stopping")));
        await _attempts.StartAsync();
    }

    /// <inheritdoc/>
    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        EndWork();
        StepDown($"the grain is deactivating: {reason.Description}");
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    /// <remarks>
    /// Orleans calls only this method if activation does not complete, for example when the grain starts on the wrong silo.
    /// </remarks>
    public void Dispose()
    {
        EndWork();
        settings.Changed -= OnSettingsChanged;
        _siloEnds.Dispose();
        _snapshots?.Dispose();
    }

    /// <inheritdoc/>
    public ValueTask<PooledBuffer> ExecuteAsync(PooledBuffer request)
    {
        if (_primary is null)
            return ExecuteOncePrimaryAsync(request);
        PendingRequest pending = new();
        _host!.Submit(pending, request);
        return pending.Task;
    }

    /// <inheritdoc/>
    public async ValueTask<AttachAnswer> AttachAsync(AttachCall call)
    {
        if (await WaitForPrimaryAsync() is not null)
            return AttachAnswer.NotPrimary;

        // An older silo is active for a moment before it reads the format level and stops.
        if (call.SupportedFormatLevel < settings.PrimaryOptions.FormatLevel)
            return AttachAnswer.Later;
        AttachAnswer answer = AttachAnswer.NotPrimary;
        await _host!.RunAsync(
            (primary, request, now) =>
            {
                _snapshots!.Traces.OnAttach(call.Silo, call.TraceParent);
                answer = primary.OnAttach(request, now);
            },
            call.ToRequest() with
            {
                AcceptsSharedLink = call.TakesPairCalls && _streams!.AllowsSharedLink,
                IsCrossZone = call.Zone != zone.Value.Zone,
            });
        return answer;
    }

    /// <inheritdoc/>
    public Task AcknowledgeAsync(AcknowledgeCall call)
    {
        _host?.Acknowledge(call.ToAcknowledgement());
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public async ValueTask ReceiveAsync(byte[] message)
    {
        if (await WaitForPrimaryAsync() is null)
            _host!.Receive(message);
    }

    /// <inheritdoc/>
    public ValueTask<string?> EnsureAsync() => WaitForPrimaryAsync();

    private async ValueTask<PooledBuffer> ExecuteOncePrimaryAsync(PooledBuffer request)
    {
        string? problem = await WaitForPrimaryAsync();
        if (problem is null)
            return await ExecuteAsync(request);
        request.ReleaseReceived();
        BatchStatus status = _attempts!.IsUnavailable ? BatchStatus.Unavailable : BatchStatus.NotPrimary;
        return ReplyHeader.Refusal(status, 0, problem).HandOver();
    }

    private void OnSettingsChanged(GridOptions changed)
    {
        // Without a host, the current turn may be creating one with the previous settings.
        if (Volatile.Read(ref _host) is { } host)
            host.Reconfigure(CurrentOptions);
        else
            Post(() => _host?.Reconfigure(CurrentOptions));
    }

    private PrimaryOptions CurrentOptions() => settings.PrimaryOptions;

    private void OnTick()
    {
        if (_primary is null)
        {
            _attempts!.RetryWhenDue();
            return;
        }

        if (_host!.IsBlocked)
        {
            if (cluster.WhyInactive is null)
                _host.KeepAlive(cluster.MajorityForBlocked(_primary));
            _host.ParkTick(OnTick);
            return;
        }

        if (_host.EndIfDown())
            return;

        // A leaving silo must not remove replicas whose links its own shutdown breaks, or it would take the only in-sync copy with it.
        if (cluster.WhyInactive is { } inactive)
        {
            StepDown(inactive);
            return;
        }

        disk.KeepUp(_hosted!);
        cluster.Tick(_primary, this);
    }

    private bool TryTick() => _host?.TryInline(static (primary, grain, now) => grain.TryTick(primary, now), this) is true;

    private bool TryTick(ShardPrimary primary, Instant now)
    {
        // Commits may be waiting for a silo that has left.
        if (!cluster.HasNewView && primary.TryTickLightly(now))
            return true;
        if (!primary.IsSteady || !cluster.TryTick(primary, now))
            return false;
        disk.KeepUp(_hosted!);
        return true;
    }

    /// <summary>Stops ticks and takeover attempts, so that a deactivating grain starts no new term.</summary>
    private void EndWork()
    {
        _wakes?.Dispose();
        _attempts?.End();
    }

    private void StepDown(string reason) => Run(static (primary, why, _) => primary.StepDown(why), reason);

    void IPrimaryTurns.Run<T>(ShardPrimary primary, Action<ShardPrimary, T, Instant> step, T argument)
    {
        if (_primary == primary)
            Run(step, argument);
    }

    private void Run<T>(Action<ShardPrimary, T, Instant> step, T argument) => _host?.Run(step, argument);
}
