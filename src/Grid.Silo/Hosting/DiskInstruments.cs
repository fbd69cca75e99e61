using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;
using Grid.Node.Disks;

namespace Grid.Silo.Hosting;

/// <summary>Publishes disk metrics on the "Grid" meter. Reports nothing if the silo has no data directory.</summary>
internal sealed class DiskInstruments(IMeterFactory meters, CopyDisk disk) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Creates the instruments at silo startup, when metric listeners are attached.</summary>
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(DiskInstruments),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            Meter meter = meters.Create(GridTelemetry.MeterName);
            meter.CreateObservableGauge("grid.disk.failing", () => Of<long>(disk.Trouble is null ? 0 : 1), "{disk}", "1 while the silo cannot write its data to disk, otherwise 0.");
            meter.CreateObservableGauge("grid.disk.lag.time", () => Of<double>(disk.Lag.TotalSeconds), "s", "Maximum age of the writes that are not on disk yet.");
            meter.CreateObservableGauge("grid.disk.copies.missing", () => Of<int>(disk.CopiesMissing), "{copy}", "Copies that are not on disk yet.");
            meter.CreateObservableGauge("grid.disk.usage", () => Of(disk.UsedBytes), "By", "Disk space used by the silo's copies.");
            meter.CreateObservableGauge("grid.disk.free", () => Of(disk.FreeBytes), "By", "Free disk space.");
            meter.CreateObservableCounter("grid.disk.written", () => Of(disk.Counts?.Written), "By", "Bytes written to the journal of the silo's copies.");
            meter.CreateObservableCounter("grid.disk.flushes", () => Of(disk.Counts?.Flushes), "{flush}", "Disk flushes.");
            return Task.CompletedTask;
        });

    private IEnumerable<Measurement<T>> Of<T>(T? value)
        where T : struct => disk.IsKept && value is { } known ? [new Measurement<T>(known)] : [];
}
