using Grid.Silo.Membership;
using Grid.Transport.Telemetry;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Events;

/// <summary>Reports where the time of a silo's start, join and stop goes, as spans and in one log entry each. Thread-safe.</summary>
/// <remarks>Most phases are stages of Orleans' lifecycle. INSTRUMENTS.md describes them.</remarks>
internal sealed partial class SiloPhases(SiloMembership membership, TimeProvider time, ILogger<SiloPhases> logger)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private readonly PhaseTimeline _start = new("grid.start", time);

    /// <summary>The time from the end of the start until the silo's copies are in sync.</summary>
    public PhaseTimeline Join { get; } = new("grid.join", time);

    public PhaseTimeline Stop { get; } = new("grid.stop", time);

    private string Silo => GridAttributes.EndpointOf(membership.Local);

    public void Participate(ISiloLifecycle lifecycle)
    {
        _start.Begin("services");
        OnStart(ServiceLifecycleStage.RuntimeServices, () => _start.Begin("disk"));
        OnStart(ServiceLifecycleStage.RuntimeGrainServices, () => _start.Begin("discovery"));
        OnStart(ServiceLifecycleStage.ApplicationServices, () => _start.Begin("providers"));
        OnStart(ServiceLifecycleStage.ValidateInitialConnectivity - 1, () => _start.Begin("peers"));
        OnStart(ServiceLifecycleStage.ValidateInitialConnectivity, () => _start.Begin("warm-up"));
        OnStart(ServiceLifecycleStage.BecomeActive, () => _start.Begin("membership"));
        OnStart(ServiceLifecycleStage.Active, () => _start.Begin("tasks"));
        OnStart(ServiceLifecycleStage.Last, () => Report(_start, LogStarted));
        OnStop(ServiceLifecycleStage.Active, () => Stop.Begin("tasks"));
        OnStop(ServiceLifecycleStage.BecomeActive, () => Stop.Begin("grains"));
        OnStop(ServiceLifecycleStage.RuntimeGrainServices, () => Stop.Begin("membership"));
        OnStop(ServiceLifecycleStage.RuntimeServices, () => Stop.Begin("disk"));
        OnStop(ServiceLifecycleStage.RuntimeInitialize, () => Stop.Begin("services"));
        OnStop(ServiceLifecycleStage.First, () => Report(Stop, LogStopped));

        void OnStart(int stage, Action mark) => lifecycle.Subscribe(nameof(SiloPhases), stage, _ => RunAsync(mark));

        void OnStop(int stage, Action mark) =>
            lifecycle.Subscribe(nameof(SiloPhases), stage, static _ => Task.CompletedTask, _ => RunAsync(mark));
    }

    /// <summary>Ends <see cref="Join"/>.</summary>
    public void OnJoined() => Report(Join, LogJoined);

    private static Task RunAsync(Action mark)
    {
        mark();
        return Task.CompletedTask;
    }

    private void Report(PhaseTimeline timeline, Action<LogLevel, string> log)
    {
        // A single silo waits for no other, and its console should show a new user only how to continue.
        bool isAlone = membership.Current.Alive.All(silo => silo == membership.Local);
        if (timeline.End(Silo) is { } durations)
            log(isAlone ? LogLevel.Debug : LogLevel.Information, durations);
    }

    [LoggerMessage(EventId = 1960, Message = "The silo started in {Durations}")]
    private partial void LogStarted(LogLevel level, string durations);

    [LoggerMessage(EventId = 1961, Message = "The silo's copies were in sync after {Durations}")]
    private partial void LogJoined(LogLevel level, string durations);

    [LoggerMessage(EventId = 1962, Message = "The silo stopped in {Durations}")]
    private partial void LogStopped(LogLevel level, string durations);
}
