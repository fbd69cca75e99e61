namespace Grid.Formats.Queries;

/// <summary>Computes with times, instants and durations. Anything that is plain arithmetic on their ticks is left to other terms.</summary>
internal static class TimeFunctions
{
    /// <exception cref="EvaluationException">The result is out of range.</exception>
    public static QueryValue Apply(Term term, in QueryValue time, in QueryValue argument)
    {
        try
        {
            long ticks = time.ClockTicks;
            return term.Kind switch
            {
                TermKind.Ticks => QueryValue.Of(ticks),
                TermKind.WithTicks => WithTicks(time, argument.Int64),
                TermKind.Date => QueryValue.Time(new DateTime(ticks).Date.Ticks, time.TimeKind),
                TermKind.Year => QueryValue.Of(new DateTime(ticks).Year),
                TermKind.Month => QueryValue.Of(new DateTime(ticks).Month),
                TermKind.Day => QueryValue.Of(new DateTime(ticks).Day),
                TermKind.DayOfYear => QueryValue.Of(new DateTime(ticks).DayOfYear),
                TermKind.AddMonths => WithTicks(time, new DateTime(ticks).AddMonths(int.CreateSaturating(argument.Int64)).Ticks),
                TermKind.ToInstant =>
                    InstantAt(ticks, time.TimeKind == DateTimeKind.Utc ? 0 : time.Offset ?? term.Field!.Zone?.OffsetAtClock(ticks) ?? 0),
                _ => QueryValue.Time(time.Int64, DateTimeKind.Utc),
            };
        }
        catch (ArgumentOutOfRangeException)
        {
            throw new EvaluationException("a date is out of range");
        }
    }

    private static QueryValue WithTicks(in QueryValue like, long ticks) => like.Kind switch
    {
        ValueKind.Time => QueryValue.Time(new DateTime(ticks).Ticks, like.TimeKind),
        ValueKind.Instant => InstantAt(new DateTime(ticks).Ticks, like.Offset ?? 0),
        _ => QueryValue.Duration(ticks),
    };

    private static QueryValue InstantAt(long clockTicks, int offset) =>
        QueryValue.Instant(Math.Clamp(clockTicks - (offset * TimeSpan.TicksPerMinute), 0, DateTime.MaxValue.Ticks), offset);
}
