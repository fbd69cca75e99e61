using System.Text;
using Cronos;

namespace Grid.WorkQueues.Storage;

/// <summary>A recurring job as the queue stores it, and the computation of its occurrences. It does no I/O.</summary>
internal sealed record StoredSchedule(JobSchedule Schedule, ReadOnlyMemory<byte> Payload)
{
    private const byte Version = 1;
    private const int FieldsWithSeconds = 6;
    private const int MaxFormerTimes = 16;

    /// <summary>The delay after which an occurrence counts as missed. A failover takes less.</summary>
    private static readonly TimeSpan MaxLateness = TimeSpan.FromMinutes(1);

    /// <summary>The times that were replaced while they had due occurrences, oldest first.</summary>
    private FormerTimes[] Former { get; init; } = [];

    /// <summary>Decodes the results of <see cref="Encode"/> and <see cref="EncodeDetails"/>. Version 0.5.0 stored no details.</summary>
    public static StoredSchedule Decode(byte[] bytes, byte[]? details = null)
    {
        using BinaryReader reader = new(new MemoryStream(bytes), Encoding.UTF8);
        byte version = reader.ReadByte();
        if (version != Version)
            throw new InvalidDataException($"A recurring job has format version {version}, which this version cannot read.");
        JobSchedule schedule = new(reader.ReadString()) { TimeZone = reader.ReadString(), Missed = (MissedOccurrences)reader.ReadByte() };
        StoredSchedule stored = new(schedule, bytes.AsMemory((int)reader.BaseStream.Position));
        return details is null ? stored : stored.WithDetails(details);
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

    public byte[] EncodeDetails()
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes, Encoding.UTF8);
        writer.Write(Schedule.PreventOverlap);
        writer.Write((byte)Former.Length);
        foreach ((string cron, string timeZone, DateTimeOffset until) in Former)
        {
            writer.Write(cron);
            writer.Write(timeZone);
            writer.Write(until.ToUnixTimeMilliseconds());
        }

        return bytes.ToArray();
    }

    /// <summary>Returns the schedule to store in place of another, and its next occurrence. New times apply only from now on.</summary>
    /// <param name="old">The stored schedule.</param>
    /// <param name="next">Its first occurrence that has not been enqueued.</param>
    /// <param name="now">The current time.</param>
    public (StoredSchedule Schedule, DateTimeOffset Next) Replace(StoredSchedule old, DateTimeOffset next, DateTimeOffset now)
    {
        if (old.Schedule.Cron == Schedule.Cron && old.Schedule.TimeZone == Schedule.TimeZone)
            return (this with { Former = old.Former }, next);
        if (next > now)
            return (this, NextAfter(now));
        IEnumerable<FormerTimes> pending = old.Former.Where(times => times.Until >= next).Take(MaxFormerTimes - 1);
        return (this with { Former = [.. pending, new(old.Schedule.Cron, old.Schedule.TimeZone, now)] }, next);
    }

    /// <exception cref="ArgumentException">The expression or the time zone is invalid, or there is no further occurrence.</exception>
    public DateTimeOffset NextAfter(DateTimeOffset time)
    {
        foreach ((string cron, string timeZone, DateTimeOffset until) in Former)
        {
            // A time zone may have been replaced because the workers do not know it.
            if (until <= time || !TimeZoneInfo.TryFindSystemTimeZoneById(timeZone, out _))
                continue;
            DateTimeOffset next = NextAfter(cron, timeZone, time);
            if (next <= until)
                return next;
            time = until;
        }

        return NextAfter(Schedule.Cron, Schedule.TimeZone, time);
    }

    /// <summary>Returns the occurrences to enqueue now, and the one after them.</summary>
    /// <param name="next">The first occurrence that has not been enqueued.</param>
    /// <param name="now">The current time.</param>
    public (List<DateTimeOffset> Due, DateTimeOffset Next) TakeDue(DateTimeOffset next, DateTimeOffset now)
    {
        List<DateTimeOffset> due = [];
        bool runsAll = Schedule.Missed == MissedOccurrences.RunAll;
        if (now - next > MaxLateness && !runsAll)
        {
            if (Schedule.Missed == MissedOccurrences.RunOnce)
                due.Add(next);
            next = NextAfter(now - MaxLateness);
        }

        int limit = Schedule.PreventOverlap ? 1 : QueueStore.MaxBatchJobs;
        for (; next <= now && due.Count < limit; next = NextAfter(next))
            due.Add(next);
        return (due, Schedule.PreventOverlap && !runsAll ? NextAfter(now) : next);
    }

    private static DateTimeOffset NextAfter(string cron, string timeZone, DateTimeOffset time)
    {
        try
        {
            int fields = cron.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries).Length;
            if (fields > FieldsWithSeconds)
                throw new FormatException("Use five fields, or six with seconds first. A year is not supported.");
            var expression = CronExpression.Parse(cron, fields == FieldsWithSeconds ? CronFormat.IncludeSeconds : CronFormat.Standard);
            return expression.GetNextOccurrence(time, TimeZoneInfo.FindSystemTimeZoneById(timeZone))
                ?? throw new FormatException("It never occurs.");
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new ArgumentException($"The schedule '{cron}' in time zone '{timeZone}' is invalid: {error.Message}", error);
        }
    }

    private StoredSchedule WithDetails(byte[] details)
    {
        using BinaryReader reader = new(new MemoryStream(details), Encoding.UTF8);
        JobSchedule schedule = Schedule with { PreventOverlap = reader.ReadBoolean() };
        var former = new FormerTimes[reader.ReadByte()];
        for (int i = 0; i < former.Length; i++)
            former[i] = new(reader.ReadString(), reader.ReadString(), DateTimeOffset.FromUnixTimeMilliseconds(reader.ReadInt64()));
        return this with { Schedule = schedule, Former = former };
    }

    private readonly record struct FormerTimes(string Cron, string TimeZone, DateTimeOffset Until);
}
