using System.Diagnostics.Metrics;
using Grid.Client.Contracts.Operator;
using Grid.Client.Telemetry;
using Grid.Silo.Time;

namespace Grid.Silo.Events;

/// <summary>Reports internal errors in background loops as events and on the "Grid" meter.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class LoopFailures(FailureReporter failureReporter, IMeterFactory meters) : ILoopFailures
{
    private readonly Counter<long> _failures = meters.Create(GridTelemetry.MeterName).CreateCounter<long>(
        "grid.silo.work.failures", "{failure}", "Restarts of the silo's background tasks after internal errors.");

    /// <summary>Initializes the series to 0, because an increase cannot be detected in a series that starts at 1.</summary>
    public void Begin() => _failures.Add(0);

    public void Failed(string work, Exception failure)
    {
        _failures.Add(1);
        failureReporter.Failed(work, EventSeverity.Error, null, $"{work} failed with an internal error and will be restarted: {failure.Message}");
    }

    public void GoesOn(string work) => failureReporter.Works(work, null, $"{work} was restarted");
}
