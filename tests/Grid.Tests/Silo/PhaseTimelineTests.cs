using System.Diagnostics;
using Grid.Client.Telemetry;
using Grid.Silo.Events;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class PhaseTimelineTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Phases_become_consecutive_spans_even_if_tracing_starts_after_them()
    {
        string name = $"test.{Guid.NewGuid():N}";
        PhaseTimeline timeline = new(name, _time);
        Run(timeline, "disk", 300);
        Run(timeline, "peers", 40);
        Run(timeline, "disk", 5);
        List<Activity> spans = [];
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == GridTelemetry.ActivitySourceName,
            Sample = (ref options) => options.Name.StartsWith(name, StringComparison.Ordinal)
                ? ActivitySamplingResult.AllDataAndRecorded
                : ActivitySamplingResult.None,
            ActivityStopped = span =>
            {
                if (span.OperationName.StartsWith(name, StringComparison.Ordinal))
                    spans.Add(span);
            },
        };
        ActivitySource.AddActivityListener(listener);

        Assert.Equal("345 ms (disk 300 ms, peers 45 ms)", timeline.End("silo"));

        Assert.Equal([$"{name}.disk", $"{name}.peers", name], spans.Select(static span => span.OperationName));
        Assert.Equal([300, 45, 345], spans.Select(static span => span.Duration.TotalMilliseconds));
        Assert.Equal(spans[0].StartTimeUtc + spans[0].Duration, spans[1].StartTimeUtc);
        Assert.All(spans[..2], phase => Assert.Equal(spans[2].SpanId, phase.ParentSpanId));
    }

    [Fact]
    public void Only_a_procedure_that_has_begun_is_reported_and_only_once()
    {
        PhaseTimeline timeline = new("test", _time);
        Assert.Null(timeline.End("silo"));
        Run(timeline, "first", 1);

        Assert.Equal("1 ms (first 1 ms)", timeline.End("silo"));

        Run(timeline, "late", 1);
        Assert.Null(timeline.End("silo"));
    }

    private void Run(PhaseTimeline timeline, string phase, int milliseconds)
    {
        timeline.Begin(phase);
        _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
    }
}
