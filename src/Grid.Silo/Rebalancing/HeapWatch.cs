using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Node.Time;
using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Rebalancing;

/// <summary>Runs the <see cref="HeapShortage"/> of an application's silo, reports it, and hands over the primaries meanwhile.</summary>
/// <remarks>The loop sleeps until an allocation for data fails.</remarks>
internal sealed partial class HeapWatch(
    PagePool pages,
    SiloRole role,
    SiloMembership membership,
    SiloFactsCache siloFacts,
    PrimaryEvacuation evacuation,
    GridSettings settings,
    IOptions<GridProcessOptions> process,
    ILocalSiloDetails local,
    EventRing events,
    TimeProvider time,
    ILogger<HeapWatch> logger) : SiloLoop
{
    /// <summary>Memory that the application has released counts until a full collection, which an idle process never starts.</summary>
    private const int CollectEveryMs = 30_000;

    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(500);

    private readonly HeapShortage _shortage = new(membership.Local);
    private readonly WakeTimer _exhausted = new(time);
    private long _collectedAtMs;
    private volatile bool _isDecided;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    internal IProcessMemory Memory { get; set; } = new ProcessMemory();

    private long OtherBytes => Memory.HeapBytes - Math.Max(pages.SlabBytesHeld, pages.Memory.UsedBytes);

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (!membership.HoldsData)
            return;
        pages.Memory.Exhausted = OnExhausted;
        role.MeasureApplicationHeap = () => (double)OtherBytes / Heap.LimitBytes;
        try
        {
            while (true)
            {
                while (pages.Memory.IsExhausted || role.HeapShortage is not null)
                {
                    await CheckAsync();
                    await Task.Delay(Period, time, stopping);
                }

                _isDecided = false;
                await _exhausted.WaitAsync(Timeout.InfiniteTimeSpan, stopping);
            }
        }
        finally
        {
            pages.Memory.Exhausted = null;
        }
    }

    protected override void Dispose(bool disposing)
    {
        pages.Memory.Exhausted = null;
        base.Dispose(disposing);
        _exhausted.Dispose();
    }

    /// <summary>Eviction is faster than the loop, so it is held back here until the loop has decided.</summary>
    private void OnExhausted()
    {
        if (!_isDecided && HeapShortage.IsTaken(OtherBytes, Heap.LimitBytes))
            pages.Memory.IsHeapTaken = true;
        _exhausted.Wake();
    }

    private async Task CheckAsync()
    {
        _isDecided = true;
        _shortage.Update(ReadInputs());

        // The data has left, so the usage at which memory ran out must not become the limit.
        if (_shortage.OtherBytes is null && role.HeapShortage is not null)
            pages.TryRecover();
        pages.Memory.IsHeapTaken = _shortage.OtherBytes is not null;
        if ((_shortage.OtherBytes is null) != (role.HeapShortage is null))
        {
            Report(_shortage.OtherBytes);
            await siloFacts.AnnounceAsync();
        }

        if (role.HeapShortage is null)
            return;
        await evacuation.HandOverAsync(isDrain: true, static () => null);
        if (process.Value.StartGarbageCollections && time.NowMs - _collectedAtMs >= CollectEveryMs)
        {
            _collectedAtMs = time.NowMs;
            Memory.CollectInBackground();
        }
    }

    private HeapInputs ReadInputs()
    {
        Standings standings = settings.Current.DemoteSlowSilos ? siloFacts.Standings : Standings.Healthy;
        IEnumerable<string> peers = standings.Staying.Where(silo => silo != membership.Local);
        return new HeapInputs(pages.Memory.IsExhausted, OtherBytes, Heap.LimitBytes, standings, settings.Current.MinInSync + 1)
        {
            LeastPeerShare = peers.Select(silo => siloFacts.Of(silo).ApplicationHeapShare).DefaultIfEmpty().Min(),
        };
    }

    private void Report(long? otherBytes)
    {
        if (otherBytes is not { } bytes)
        {
            role.HeapShortage = null;
            LogReinstated();
            events.AddSilo(EventKind.SiloReinstated, EventSeverity.Info, $"{local.Name} is no longer demoted", membership.Local, local.Name);
            return;
        }

        _collectedAtMs = time.NowMs;
        role.HeapShortage = SlownessFacts.From(default(SlownessReport) with { Cause = DemotionCause.Memory, CauseMs = bytes >> 20 });
        string reason = role.HeapShortage.DescribeDemotion()!;
        LogDemoted(reason, Heap.LimitBytes >> 20);
        events.AddSilo(EventKind.SiloDemoted, EventSeverity.Warning, $"{local.Name} was demoted because {reason}", membership.Local, local.Name);
    }

    [LoggerMessage(EventId = 2571, Level = LogLevel.Error,
        Message = "This silo was demoted because {Reason}; the heap's limit is {LimitMiB} MiB. Its copies move to the other silos until " +
            "the application releases memory. Look for a memory leak, or restart the process")]
    private partial void LogDemoted(string reason, long limitMiB);

    [LoggerMessage(EventId = 2572, Level = LogLevel.Information, Message = "This silo is no longer demoted, and takes its copies again")]
    private partial void LogReinstated();
}
