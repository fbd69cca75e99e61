using System.Text;
using Cronos;

namespace Grid.WorkQueues.Storage;

/// <summary>A recurring job as the queue stores it, and the computation of its occurrences. It does no I/O.</summary>
internal sealed record StoredSchedule(JobSchedule Schedule, ReadOnlyMemory<byte> Payload)
{
    private const byte Version = 1;
    private const int FieldsWithSeconds = 6;

    /// <summary>The delay after which an occurrence counts as missed. A failover takes less.</summary>
    private static readonly TimeSpan MaxLateness = TimeSpan.FromMinutes(1);

    public static StoredSchedule Decode(byte[] bytes)
    {
        using BinaryReader reader = new(new MemoryStream(bytes), Encoding.UTF8);
        byte version = reader.ReadByte();
        if (version != Version)
            throw new InvalidDataException($"A recurring job has format version {version}, which this version cannot read.");
        JobSchedule schedule = new(reader.ReadString()) { TimeZone = reader.ReadString(), Missed = (MissedOccurrences)reader.ReadByte() };
        return new StoredSchedule(schedule, bytes.AsMemory((int)reader.BaseStream.Position));
    }

    public byte[] Encode()
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes, Encoding.UTF8);
        writer.Write(Version);
        writer.Write(Schedule.Cron);
        writer.Write(Schedule.TimeZone);
        writer.Write((byte)Schedule.Missed);
        writer.Write(Payload.Span);
        return bytes.ToArray();
    }

    /// <exception cref="ArgumentException">The expression or the time zone is invalid, or there is no further occurrence.</exception>
    public DateTimeOffset NextAfter(DateTimeOffset time)
    {
        try
        {
            int fields = Schedule.Cron.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries).Length;
            if (fields > FieldsWithSeconds)
                throw new FormatException("Use five fields, or six with seconds first. A year is not supported.");
            var cron = CronExpression.Parse(Schedule.Cron, fields == FieldsWithSeconds ? CronFormat.IncludeSeconds : CronFormat.Standard);
            return cron.GetNextOccurrence(time, TimeZoneInfo.FindSystemTimeZoneById(Schedule.TimeZone))
                ?? throw new FormatException("It never occurs.");
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new ArgumentException($"The schedule '{Schedule.Cron}' in time zone '{Schedule.TimeZone}' is invalid: {error.Message}", error);
        }
    }

    /// <summary>Returns the occurrences to enqueue now, and the one after them.</summary>
    /// <param name="next">The first occurrence that has not been enqueued.</param>
    /// <param name="now">The current time.</param>
    /// <param name="limit">The maximum number of occurrences, at least 1.</param>
    public (List<DateTimeOffset> Due, DateTimeOffset Next) TakeDue(DateTimeOffset next, DateTimeOffset now, int limit)
    {
        List<DateTimeOffset> due = [];
        if (now - next > MaxLateness && Schedule.Missed != MissedOccurrences.RunAll)
        {
            if (Schedule.Missed == MissedOccurrences.RunOnce)
                due.Add(next);
            next = NextAfter(now - MaxLateness);
        }

        for (; next <= now && due.Count < limit; next = NextAfter(next))
            due.Add(next);
        return (due, next);
    }
}
