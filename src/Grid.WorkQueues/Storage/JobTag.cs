using System.Globalization;

namespace Grid.WorkQueues.Storage;

/// <summary>The origin of a job that has a key or a schedule.</summary>
/// <remarks>It is stored as the first member of the W3C trace state.</remarks>
/// <param name="Kind">The meaning of the number. The default value means that the job has no tag.</param>
/// <param name="Number">A random number for each use of a key, or the hash of a schedule's name.</param>
internal readonly record struct JobTag(char Kind, long Number)
{
    public const char Keyed = 'k';
    public const char Recurring = 'r';

    private const string Vendor = "grid=";
    private const int IdDigits = 8;
    private const int NumberDigits = 16;

    public bool IsRecurring => Kind == Recurring;

    /// <summary>Separates a job's tag from the rest of its stored trace state.</summary>
    public static (JobTag Tag, string TraceState) Split(string stored, Guid job)
    {
        int kindAt = Vendor.Length + IdDigits;
        int end = kindAt + 1 + NumberDigits;
        return stored.Length >= end
            && stored.StartsWith(PrefixOf(job), StringComparison.Ordinal)
            && long.TryParse(stored.AsSpan(kindAt + 1, NumberDigits), NumberStyles.HexNumber, CultureInfo.InvariantCulture, out long number)
            ? (new JobTag(stored[kindAt], number), stored[end..].TrimStart(','))
            : (default, stored);
    }

    public string Join(string traceState, Guid job) =>
        this == default ? traceState : $"{PrefixOf(job)}{Kind}{Number:x16}{(traceState.Length == 0 ? "" : ",")}{traceState}";

    /// <summary>Names the job, because a job that version 0.5.0 stored can have the trace state of the job that added it.</summary>
    private static string PrefixOf(Guid job) => Vendor + job.ToString("N")[^IdDigits..];
}
