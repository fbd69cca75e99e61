using Grid.Formats.Binary;

namespace Grid.Formats.Queries;

/// <summary>The UTC offsets of a client's time zone. A query carries them, so a silo needs neither the zone nor its database.</summary>
/// <remarks>The encoding is a list of <c>[minutes since the previous change varint] [offset in minutes + 840 varint]</c>.</remarks>
internal sealed class ZoneOffsets : IEquatable<ZoneOffsets>
{
    private const int MaxOffsetMinutes = 14 * 60;
    private const int MaxChanges = 2048;
    private const int FirstYear = 1840;

    /// <summary>Later years have the changes of the last listed year with the same calendar.</summary>
    private const int LastYear = 2099;

    private readonly long[] _starts;
    private readonly int[] _minutes;

    private ZoneOffsets(byte[] encoded, long[] starts, int[] minutes) => (Encoded, _starts, _minutes) = (encoded, starts, minutes);

    public byte[] Encoded { get; }

    public bool IsUtc => _minutes is [0];

    public static ZoneOffsets Of(TimeZoneInfo zone) => Decode(QueryParts.Encode(buffer =>
    {
        const int Day = 24 * 60;
        int previous = 0, offset = OffsetAt(Day);
        buffer.WriteVarInt(0);
        buffer.WriteVarInt(offset + MaxOffsetMinutes);
        for (int day = MinuteOf(FirstYear), end = MinuteOf(LastYear + 1); day < end; day += Day)
        {
            if (OffsetAt(day) == offset)
                continue;
            int change = day;
            for (int before = day - Day; change - before > 1;)
            {
                int middle = before + ((change - before) / 2);
                (before, change) = OffsetAt(middle) == offset ? (middle, change) : (before, middle);
            }

            buffer.WriteVarInt(change - previous);
            (previous, offset) = (change, OffsetAt(day));
            buffer.WriteVarInt(offset + MaxOffsetMinutes);
        }

        int OffsetAt(int minute) => (int)zone.GetUtcOffset(new DateTime(minute * TimeSpan.TicksPerMinute, DateTimeKind.Utc)).TotalMinutes;

        static int MinuteOf(int year) => (int)(new DateTime(year, 1, 1).Ticks / TimeSpan.TicksPerMinute);
    }))!;

    /// <summary>Returns null for no bytes.</summary>
    /// <exception cref="MalformedException">The offsets are invalid.</exception>
    public static ZoneOffsets? Decode(ReadOnlySpan<byte> bytes)
    {
        List<long> starts = [];
        List<int> minutes = [];
        long minute = 0;
        for (SpanReader reader = new(bytes); reader.Remaining > 0;)
        {
            minute += reader.ReadVarInt();
            starts.Add(minute * TimeSpan.TicksPerMinute);
            minutes.Add(reader.ReadVarInt() - MaxOffsetMinutes);
            if (minute > int.MaxValue || starts.Count > MaxChanges || minutes[^1] > 2 * MaxOffsetMinutes)
                throw new MalformedException("The time zone of the query is invalid.");
        }

        return bytes.IsEmpty ? null : new ZoneOffsets(bytes.ToArray(), [.. starts], [.. minutes]);
    }

    /// <summary>Returns the offset in minutes at a UTC time.</summary>
    public int OffsetAt(long utcTicks)
    {
        if (_minutes.Length == 1)
            return _minutes[0];
        DateTime time = new(Math.Clamp(utcTicks, 0, DateTime.MaxValue.Ticks));
        int year = Math.Min(time.Year, LastYear);
        while (DateTime.IsLeapYear(year) != DateTime.IsLeapYear(time.Year) || time.AddYears(year - time.Year).DayOfWeek != time.DayOfWeek)
            year--;
        int found = Array.BinarySearch(_starts, time.AddYears(year - time.Year).Ticks);
        return _minutes[found >= 0 ? found : Math.Max(0, ~found - 1)];
    }

    /// <summary>Returns the offset in minutes at a clock time. As in .NET, a time that is skipped or repeated is standard time.</summary>
    public int OffsetAtClock(long ticks)
    {
        int before = OffsetAt(ticks - TimeSpan.TicksPerDay), after = OffsetAt(ticks + TimeSpan.TicksPerDay);
        return Fits(before) == Fits(after) ? Math.Min(before, after) : Fits(before) ? before : after;

        bool Fits(int offset) => OffsetAt(ticks - (offset * TimeSpan.TicksPerMinute)) == offset;
    }

    public bool Equals(ZoneOffsets? other) => other is not null && Encoded.AsSpan().SequenceEqual(other.Encoded);

    public override bool Equals(object? obj) => Equals(obj as ZoneOffsets);

    public override int GetHashCode() => Encoded.Length;
}
