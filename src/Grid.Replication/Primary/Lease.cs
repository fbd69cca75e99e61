using Grid.Replication.Records;

namespace Grid.Replication.Primary;

/// <summary>A primary's request for a lease grant. The response arrives through <see cref="ShardPrimary.OnGranted"/>.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="Epoch">The primary's epoch.</param>
/// <param name="Number">The request's sequence number.</param>
/// <param name="LeaseMs">
/// The duration of the grant in milliseconds, measured from when the copy receives the request, or 0 to revoke the copy's read lease.
/// </param>
/// <param name="RecordVersion">The version of the shard record known to the primary.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct LeaseRequest(int Shard, long Epoch, long Number, int LeaseMs, long RecordVersion);

/// <summary>
/// Tracks each copy's lease grant. A copy measures its grant from when it received the request. The primary measures from when it sent the
/// request and subtracts a margin for clock drift, so its view always expires first.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class Lease
{
    private const int Remembered = 32;

    private static readonly Period None = new(long.MinValue, long.MinValue);

    private readonly Period[] _requests = new Period[Remembered];
    private readonly Dictionary<CopyName, Period> _grants = [];
    private long _number;

    /// <summary>The time of the last request to all copies.</summary>
    public long AskedAtMs { get; set; } = long.MinValue / 2;

    /// <summary>Records a request and returns its number.</summary>
    public long Ask(long nowMs, int leaseMs)
    {
        _requests[++_number % Remembered] = new Period(nowMs, nowMs + leaseMs - Margin(leaseMs));
        return _number;
    }

    /// <summary>Records a copy's grant for a request. Grants for old requests are ignored.</summary>
    public void Grant(CopyName copy, long number)
    {
        if (number <= _number - Remembered || number > _number || number < 1)
            return;
        Period granted = _requests[number % Remembered];
        if (granted.UntilMs >= _grants.GetValueOrDefault(copy, None).UntilMs)
            _grants[copy] = granted;
    }

    /// <summary>Returns whether the copy's latest grant is still valid.</summary>
    public bool HasGrant(CopyName copy, long nowMs) => nowMs < EndsAtMs([copy]);

    /// <summary>
    /// Returns the earliest expiry of the grants of <paramref name="copies"/>, or <see cref="long.MaxValue"/> if there are no copies.
    /// </summary>
    public long EndsAtMs(ReadOnlySpan<CopyName> copies)
    {
        long ends = long.MaxValue;
        foreach (CopyName copy in copies)
            ends = Math.Min(ends, _grants.GetValueOrDefault(copy, None).UntilMs);
        return ends;
    }

    /// <summary>Like <see cref="EndsAtMs"/>, for the earliest time from which one of the grants counts.</summary>
    public long BeginsAtMs(ReadOnlySpan<CopyName> copies)
    {
        long begins = long.MaxValue;
        foreach (CopyName copy in copies)
            begins = Math.Min(begins, _grants.GetValueOrDefault(copy, None).FromMs);
        return begins;
    }

    /// <summary>Discards the grants of all copies except <paramref name="asked"/>.</summary>
    public void Keep(ReadOnlySpan<CopyName> asked)
    {
        foreach (CopyName copy in _grants.Keys)
        {
            if (!asked.Contains(copy))
                _grants.Remove(copy);
        }
    }

    private static int Margin(int leaseMs) => Math.Max(1, leaseMs / 20);

    private readonly record struct Period(long FromMs, long UntilMs);
}
