using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Client.Telemetry;

namespace Grid.Tests.Telemetry;

/// <summary>Starts a trace, and collects Grid's spans in it. Listeners are process-wide, so it ignores all other traces.</summary>
internal sealed class RecordedTrace : IDisposable
{
    private readonly Activity _root = new Activity("test") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
    private readonly ConcurrentQueue<Activity> _spans = new();
    private readonly ActivityListener _listener;

    public RecordedTrace(bool isSampled = true)
    {
        _listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == GridTelemetry.ActivitySourceName,
            Sample = (ref options) =>
                isSampled && options.TraceId == _root.TraceId ? ActivitySamplingResult.AllDataAndRecorded : ActivitySamplingResult.None,
            ActivityStopped = _spans.Enqueue,
        };
        ActivitySource.AddActivityListener(_listener);
    }

    /// <summary>The spans that have ended.</summary>
    public Activity[] Spans => [.. _spans.Where(span => span.TraceId == _root.TraceId)];

    public void Dispose()
    {
        _listener.Dispose();
        _root.Dispose();
    }
}
