using System.Diagnostics.Metrics;
using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Client.Telemetry;
using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Replication.Primary;
using Grid.Silo.Copies;
using Grid.Silo.Resources;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Operators;

/// <summary>
/// Lists this silo's conditions. The status and the metric <c>grid.silo.condition</c> both read this list, so they agree.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ConditionReport(
    SiloConditions raised, DataMemory memory, CopyHost host, SnapshotFiles snapshots, GridSettings settings, IMeterFactory meters)
    : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>The threshold of the alert <c>GridMemoryNearlyFull</c>.</summary>
    private const double NearlyFull = 0.9;

    /// <summary>Without <c>Grid:MemoryMax</c>, that alert takes this share of the heap as the limit.</summary>
    private const double DataShareOfHeap = 0.8;

    private const long MinSnapshotBytes = 1 << 20;

    /// <summary>Creates the instrument at silo startup, when metric listeners are attached.</summary>
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(ConditionReport),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            Meter meter = meters.Create(GridTelemetry.MeterName);
            meter.CreateObservableGauge("grid.silo.condition", Measure, "{condition}", "1 while the silo reports the condition.");
            return Task.CompletedTask;
        });

    public IEnumerable<ResourceWarning> Read()
    {
        ResourceWarning?[] measured = [CheckMemory(), CheckSnapshotDirectory(), CheckChecksums()];
        return measured.OfType<ResourceWarning>().Concat(raised.Read()).DistinctBy(static warning => warning.Check);
    }

    private IEnumerable<Measurement<int>> Measure()
    {
        HashSet<string> present = [.. Read().Select(static warning => warning.Check)];
        return Condition.All.Select(kind =>
            new Measurement<int>(present.Contains(kind.Check) ? 1 : 0, GridAttributes.Tag("grid.check", kind.Check)));
    }

    private ResourceWarning? CheckMemory()
    {
        double limit = host.Pages.Memory.LimitBytes is > 0 and var configured ? configured : DataShareOfHeap * Heap.LimitBytes;
        if (memory.UsedBytes <= NearlyFull * limit)
            return null;
        double share = (memory.UsedBytes - memory.MeasureCopies().Values.Sum(static size => size.Bytes - size.NonEvictableBytes)) / limit;
        return share <= NearlyFull ? null : SiloConditions.Describe(Condition.MemoryNearlyFull, string.Create(
            CultureInfo.InvariantCulture,
            $"Data that cannot be evicted fills {100 * share:0}% of the {(long)limit >> 20} MiB for data on silo {raised.SiloName}."));
    }

    /// <summary>Compression makes the size of a snapshot unknown, so this reports only a directory in which hardly any would fit.</summary>
    private ResourceWarning? CheckSnapshotDirectory() =>
        settings.Current.SyncTransport == SyncTransport.Disk && snapshots.FreeBytes < MinSnapshotBytes
            ? SiloConditions.Describe(Condition.SnapshotFailing, $"The snapshot directory of silo {raised.SiloName} is full.")
            : null;

    private ResourceWarning? CheckChecksums() => settings.Current.Checksums
        ? null
        : SiloConditions.Describe(Condition.ChecksumsOff, "Grid:Checksums is false, so corruption in a snapshot can go unnoticed.");
}
