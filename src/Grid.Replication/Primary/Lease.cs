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

    private readonly long[] _endsAtMs = new long[Remembered];
    private readonly Dictionary<CopyName, long> _grantedUntilMs = [];
    private long _number;

    /// <summary>The time of the last request to all copies.</summary>
    public long AskedAtMs { get; set; } = long.MinValue / 2;

    /// <summary>Records a request and returns its number.</summary>
    public long Ask(long nowMs, int leaseMs)
    {
        _endsAtMs[++_number % Remembered] = nowMs + leaseMs - Margin(leaseMs);
        return _number;
    }

    /// <summary>Records a copy's grant for a request. Grants for old requests are ignored.</summary>
    public void Grant(CopyName copy, long number)
    {
        if (number <= _number - Remembered || number > _number || number < 1)
            return;
        _grantedUntilMs[copy] = Math.Max(_grantedUntilMs.GetValueOrDefault(copy, long.MinValue), _endsAtMs[number % Remembered]);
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
            ends = Math.Min(ends, _grantedUntilMs.GetValueOrDefault(copy, long.MinValue));
        return ends;
    }

    /// <summary>Discards the grants of all copies except <paramref name="asked"/>.</summary>
    public void Keep(ReadOnlySpan<CopyName> asked)
    {
        foreach (CopyName copy in _grantedUntilMs.Keys)
        {
            if (!asked.Contains(copy))
                _grantedUntilMs.Remove(copy);
        }
    }

    private static int Margin(int leaseMs) => Math.Max(1, leaseMs / 20);
}
