using System.Diagnostics;
using System.Globalization;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Events;

/// <summary>Times the consecutive phases of a procedure, and reports them as one trace when it has ended.</summary>
/// <remarks>
/// Thread-safe. The spans are written at the end, because a host starts its tracing after the first phases. A procedure has a fixed number
/// of phases.
/// </remarks>
/// <param name="name">The name of the root span, and the prefix of the others.</param>
/// <param name="time">The clock.</param>
internal sealed class PhaseTimeline(string name, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly List<(string Name, long BeganAt)> _phases = [];
    private bool _hasEnded;

    /// <summary>Ends the current phase and begins the next. A phase that has begun before, or after the end, is ignored.</summary>
    public void Begin(string phase)
    {
        lock (_lock)
        {
            if (!_hasEnded && !_phases.Exists(earlier => earlier.Name == phase))
                _phases.Add((phase, time.GetTimestamp()));
        }
    }

    /// <summary>Ends the last phase, and writes the spans.</summary>
    /// <param name="silo">The silo's endpoint.</param>
    /// <returns>The durations as text, or null if the procedure has not begun or has already ended.</returns>
    public string? End(string silo)
    {
        lock (_lock)
        {
            if (_hasEnded || _phases.Count == 0)
                return null;
            _hasEnded = true;
        }

        long endedAt = time.GetTimestamp();
        TimeSpan total = time.GetElapsedTime(_phases[0].BeganAt, endedAt);
        DateTimeOffset began = time.GetUtcNow() - total;
        KeyValuePair<string, object?>[] tags = [new(GridAttributes.Silo, silo)];
        Activity? root = GridSpans.Start(name, ActivityKind.Internal, parent: default, tags, began: began);
        List<string> parts = [];
        for (int i = 0; i < _phases.Count; i++)
        {
            TimeSpan duration = time.GetElapsedTime(_phases[i].BeganAt, i + 1 < _phases.Count ? _phases[i + 1].BeganAt : endedAt);
            if (root is not null)
                EndAt(GridSpans.Start($"{name}.{_phases[i].Name}", ActivityKind.Internal, root.Context, tags, began: began), began + duration);
            began += duration;
            parts.Add(string.Create(CultureInfo.InvariantCulture, $"{_phases[i].Name} {duration.TotalMilliseconds:0} ms"));
        }

        EndAt(root, began);
        return string.Create(CultureInfo.InvariantCulture, $"{total.TotalMilliseconds:0} ms ({string.Join(", ", parts)})");
    }

    private static void EndAt(Activity? span, DateTimeOffset end) => GridSpans.Stop(span?.SetEndTime(end.UtcDateTime));
}
