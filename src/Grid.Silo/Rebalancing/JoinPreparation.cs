using Grid.Node.FullSync;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Requests;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Rebalancing;

/// <summary>Prepares the memory for a silo's first full syncs while it joins a cluster that has data.</summary>
/// <remarks>
/// Joining keeps only one CPU busy, and no client waits for this silo yet. Later, the same page faults would delay the writes of every shard
/// whose replica is already in sync. The preparation is an optimization, so no failure stops the silo.
/// </remarks>
internal sealed partial class JoinPreparation(
    SiloMembership membership,
    IGridSiloServiceClient silos,
    PagePool pages,
    PrimaryMap primaries,
    BackgroundThreads threads,
    GridSettings settings,
    IOptions<GridProcessOptions> process,
    TimeProvider time,
    ILogger<JoinPreparation> logger) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>A longer sync has enough time to prepare the rest of its memory as it goes.</summary>
    private const long MaxReservedBytes = 1L << 30;

    /// <summary>The allowance for the copies' logs and for the free pages that the pool keeps ready.</summary>
    private const long SpareBytes = 3L * PagePool.SlabBytes;

    /// <summary>A sync of less data is too short to need any preparation.</summary>
    private const long MinDataBytes = 32 << 20;

    private const int MaxThreads = 4;

    /// <summary>How long the silo waits for the preparation before it becomes active. An unfinished preparation continues.</summary>
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1.5);

    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _storeStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _preparing = Task.CompletedTask;
    private volatile bool _isStopping;

    public static void AddTo(IServiceCollection services) => services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, JoinPreparation>();

    public void Participate(ISiloLifecycle lifecycle)
    {
        // The membership table has been read before the first stage, and the metadata store has started before the second.
        lifecycle.Subscribe(nameof(JoinPreparation), ServiceLifecycleStage.AfterRuntimeGrainServices, StartAsync, StopAsync);
        lifecycle.Subscribe(nameof(JoinPreparation), ServiceLifecycleStage.ValidateInitialConnectivity - 1, WaitAsync);
    }

    /// <summary>Estimates the size of the pages that a new silo will need, from those of the silos that responded.</summary>
    internal static long ShareOf(IReadOnlyCollection<SiloFacts> others, GridOptions options)
    {
        // Without the rebalancer, a silo only fills vacancies.
        int copies = options.Replicas + 1;
        if (others.Count == 0 || (others.Count >= copies && !options.Rebalance))
            return 0;
        double copyBytes = others.Sum(static silo => silo.PageBytes) / (double)Math.Min(others.Count, copies);
        double part = copies * (double)options.Weight / (options.Weight + others.Sum(static silo => (long)silo.Weight));
        return (long)(copyBytes * (others.Count < copies ? 1 : Math.Min(part, 1)));
    }

    private Task StartAsync(CancellationToken cancellation)
    {
        string[] others = [.. membership.Current.Joined.Where(silo => silo != membership.Local)];
        if (others.Length > 0 && membership.HoldsData && process.Value.PrepareFirstSync)
            _preparing = Task.Run(() => PrepareAsync(others), CancellationToken.None);
        return Task.CompletedTask;
    }

    private async Task WaitAsync(CancellationToken cancellation)
    {
        _storeStarted.SetResult();
        await _preparing.WaitAsync(MaxWait, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private Task StopAsync(CancellationToken cancellation)
    {
        _isStopping = true;
        return Task.CompletedTask;
    }

    private async Task PrepareAsync(string[] others)
    {
        try
        {
            SiloFacts[] answers = await Task.WhenAll(others.Select(silo =>
                silos.AskAsync(silo, static there => there.GetFactsAsync(), AnswerTime, static _ => default))).ConfigureAwait(false);
            SiloFacts[] facts = [.. answers.Where(static silo => silo is { Silo: not null, IsDataless: false })];

            // Copies from the disk have their memory already.
            long bytes = ShareOf(facts, settings.Current) - pages.RentedBytes;
            if (bytes < MinDataBytes)
                return;
            await Task.WhenAll(ReserveAsync(bytes), FindPrimariesAsync()).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogFailed(failure);
        }
    }

    /// <summary>Without this map, each replica would read its shard's record and poll the copies to find its primary.</summary>
    private async Task FindPrimariesAsync()
    {
        await _storeStarted.Task.ConfigureAwait(false);
        await primaries.RefreshAsync().ConfigureAwait(false);
    }

    private async Task ReserveAsync(long bytes)
    {
        await threads.RunAsync(() => pages.Reserve(Math.Min(bytes + SpareBytes, MaxReservedBytes))).ConfigureAwait(false);
        IEnumerable<Task> workers = Enumerable.Range(0, Math.Min(Environment.ProcessorCount, MaxThreads)).Select(_ => CommitAsync());
        await Task.WhenAll(workers).ConfigureAwait(false);
    }

    /// <summary>Queues each slab separately, so that other work on the threads doesn't wait for all of them.</summary>
    private async Task CommitAsync()
    {
        bool hasMore = true;
        while (hasMore && !_isStopping)
            await threads.RunAsync(() => hasMore = pages.CommitReserved()).ConfigureAwait(false);
    }

    [LoggerMessage(EventId = 2540, Level = LogLevel.Debug, Message = "Failed to prepare for the first full syncs, which will take longer")]
    private partial void LogFailed(Exception failure);
}
