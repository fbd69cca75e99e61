using System.Globalization;
using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Events;

/// <summary>
/// Reports a recurring failure as two events: its start and its recovery. A flapping failure is reported at most twice a minute, so that it
/// does not push all other events out of the ring.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class FailureReporter(EventRing events, TimeProvider time)
{
    /// <summary>A subject can name a silo that never returns, so the oldest one is forgotten at this limit.</summary>
    public const int MaxSubjects = 1024;

    /// <summary>The minimum interval between reported failures of one subject.</summary>
    public static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(30);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Trouble> _failureReports = new(StringComparer.Ordinal);

    /// <summary>The number of failing subjects. While it is 0, reporting a success takes no lock.</summary>
    private int _failing;

    /// <summary>Reports a failure.</summary>
    /// <param name="subject">The operation that failed. Its next success ends the failure.</param>
    /// <param name="severity">The severity.</param>
    /// <param name="shard">The affected shard, or null.</param>
    /// <param name="text">A description of the failure and its cause.</param>
    /// <param name="about">The other silo involved, if any.</param>
    public void Failed(string subject, EventSeverity severity, int? shard, string text, string about = "")
    {
        lock (_lock)
        {
            if (!_failureReports.TryGetValue(subject, out Trouble? failureReason))
                failureReason = AddSubject(subject);
            failureReason.Failures++;
            if (failureReason.Failures > 1)
                return;
            _failing++;
            failureReason.Since = time.GetTimestamp();
            failureReason.IsReported = failureReason.ReportedAt is not { } reported || time.GetElapsedTime(reported) >= QuietTime;
            if (!failureReason.IsReported)
                return;
            failureReason.ReportedAt = failureReason.Since;
            Add(severity, shard, text, about);
        }
    }

    /// <summary>Returns whether a subject's last attempt failed.</summary>
    public bool IsFailing(string subject)
    {
        lock (_lock)
            return _failureReports.TryGetValue(subject, out Trouble? failureReason) && failureReason.Failures > 0;
    }

    /// <summary>Reports a success, which ends the subject's failure if there is one.</summary>
    /// <param name="subject">The operation that succeeded.</param>
    /// <param name="shard">The affected shard, or null.</param>
    /// <param name="text">A description of the recovery. The duration and the number of failures are appended.</param>
    public void Works(string subject, int? shard, string text)
    {
        if (Volatile.Read(ref _failing) == 0)
            return;
        lock (_lock)
        {
            if (!_failureReports.TryGetValue(subject, out Trouble? failureReason) || failureReason.Failures == 0)
                return;
            _failing--;
            if (failureReason.IsReported)
            {
                string spent = time.GetElapsedTime(failureReason.Since).TotalSeconds.ToString("0.0", CultureInfo.InvariantCulture);
                Add(EventSeverity.Info, shard, $"{text}, after {spent} s and {failureReason.Failures.ToString("N0", CultureInfo.InvariantCulture)} failures", "");
            }

            failureReason.Failures = 0;
        }
    }

    private Trouble AddSubject(string subject)
    {
        if (_failureReports.Count == MaxSubjects)
        {
            (string oldest, Trouble forgotten) = _failureReports.MinBy(static report => report.Value.Since);
            _failureReports.Remove(oldest);
            if (forgotten.Failures > 0)
                _failing--;
        }

        return _failureReports[subject] = new Trouble();
    }

    private void Add(EventSeverity severity, int? shard, string text, string about)
    {
        if (shard is { } number)
            events.Add(EventKind.Failure, severity, number, 0, text, about);
        else
            events.Add(EventKind.Failure, severity, text, about);
    }

    private sealed class Trouble
    {
        public long Failures { get; set; }

        public long Since { get; set; }

        public long? ReportedAt { get; set; }

        public bool IsReported { get; set; }
    }
}
