using Grid.Storage;

namespace Grid.Replication.Capacity;

/// <summary>A number of entries and their size. All operations apply to each of the two separately.</summary>
internal readonly record struct Amount(long Entries, long Bytes)
{
    /// <summary>Stands for no limit, and leaves room for arithmetic.</summary>
    public static Amount Unlimited { get; } = new(long.MaxValue / 8, long.MaxValue / 8);

    /// <summary>Whether either number is above 0.</summary>
    public bool IsPositive => Entries > 0 || Bytes > 0;

    public static Amount operator +(Amount left, Amount right) => new(left.Entries + right.Entries, left.Bytes + right.Bytes);

    public static Amount operator -(Amount left, Amount right) => new(left.Entries - right.Entries, left.Bytes - right.Bytes);

    public static Amount operator *(Amount amount, int factor) => new(amount.Entries * factor, amount.Bytes * factor);

    public static Amount operator /(Amount amount, int divisor) => new(amount.Entries / divisor, amount.Bytes / divisor);

    public static Amount Of(Keyspace keyspace) => new(keyspace.Entries, keyspace.EntryBytes);

    public static Amount Min(Amount left, Amount right) => new(Math.Min(left.Entries, right.Entries), Math.Min(left.Bytes, right.Bytes));

    public static Amount Max(Amount left, Amount right) => new(Math.Max(left.Entries, right.Entries), Math.Max(left.Bytes, right.Bytes));

    /// <summary>Returns the part of <paramref name="growth"/> that would end up above <paramref name="limit"/>.</summary>
    public Amount Overflow(Amount growth, Amount limit) => Max(Min(this + growth - limit, growth), default);

    /// <summary>Returns whether this amount is still below a limit wherever a write grows, however far the write would take it.</summary>
    public bool IsBelow(Amount limit, Amount growth) =>
        (growth.Entries <= 0 || Entries < limit.Entries) && (growth.Bytes <= 0 || Bytes < limit.Bytes);
}
