using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Grid.Server.Backups.Continuous;

/// <summary>The times from <paramref name="From"/> to <paramref name="To"/>, inclusive.</summary>
internal sealed record TimeRange(DateTimeOffset From, DateTimeOffset To)
{
    public bool Contains(DateTimeOffset time) => From <= time && time <= To;

    /// <summary>Returns the times that both ranges have, or null if there are none.</summary>
    public TimeRange? Intersect(TimeRange other)
    {
        TimeRange common = new(From > other.From ? From : other.From, To < other.To ? To : other.To);
        return common.From <= common.To ? common : null;
    }
}

/// <summary>The clearing of a keyspace, on any number of shards.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Before">The last time whose restore has no part of it.</param>
/// <param name="Seen">The time by which it had happened.</param>
internal sealed record KeyspaceClear(string Keyspace, DateTimeOffset Before, DateTimeOffset Seen)
{
    /// <summary>Whether a restore cleared the keyspace to replace its entries.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsRestore { get; init; }
}

/// <summary>The times that a log covers, and the clears among them, both in ascending order.</summary>
internal sealed record Timeline(ImmutableList<TimeRange> Ranges, ImmutableList<KeyspaceClear> Clears)
{
    public static Timeline Empty { get; } = new([], []);

    /// <summary>Adds a range that starts no earlier than the others, and joins it with the last if they touch.</summary>
    public Timeline With(TimeRange range)
    {
        if (Ranges is not [.., var last] || range.From > last.To)
            return this with { Ranges = Ranges.Add(range) };
        return range.To <= last.To ? this : this with { Ranges = Ranges.SetItem(Ranges.Count - 1, last with { To = range.To }) };
    }

    /// <summary>Adds the newest clear. One request clears the shards at different moments, so clears in adjacent rounds are joined.</summary>
    public Timeline With(KeyspaceClear clear)
    {
        for (int i = Clears.Count - 1; i >= 0 && Clears[i].Seen >= clear.Before; i--)
        {
            if (Clears[i].Keyspace == clear.Keyspace && Clears[i].IsRestore == clear.IsRestore)
                return this with { Clears = Clears.RemoveAt(i).Add(clear with { Before = Clears[i].Before }) };
        }

        return this with { Clears = Clears.Add(clear) };
    }

    /// <summary>Returns the last clear whose keyspace no restore has replaced since, or null.</summary>
    public KeyspaceClear? FindLastLoss() =>
        Clears.Reverse().DistinctBy(static clear => clear.Keyspace).FirstOrDefault(static clear => !clear.IsRestore);

    /// <summary>Joins ranges and clears that are in any order.</summary>
    public static Timeline Of(IEnumerable<TimeRange> ranges, IEnumerable<KeyspaceClear> clears)
    {
        Timeline joined = ranges.OrderBy(static range => range.From).Aggregate(Empty, static (all, range) => all.With(range));
        return clears.OrderBy(static clear => clear.Seen).Aggregate(joined, static (all, clear) => all.With(clear));
    }
}
