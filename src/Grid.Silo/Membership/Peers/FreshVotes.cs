using System.Collections.Concurrent;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Expires votes against silos. A voter repeats its vote after every missed probe, so a vote that is not repeated refers to an outage that
/// has ended. Orleans counts votes for two minutes, so two short network outages or CPU stalls could otherwise add up to a false majority
/// and cost healthy silos their copies.
/// </summary>
/// <remarks>
/// Uses this silo's clock, because the voters' clocks may differ. Thread-safe. Bounded by the number of votes in the table.
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="lifetime">How long a vote is valid.</param>
internal sealed class FreshVotes(TimeProvider time, TimeSpan lifetime)
{
    private readonly ConcurrentDictionary<(SiloAddress Silo, SiloAddress Voter), Vote> _votes = new();
    private long _readAt = long.MinValue;

    /// <summary>Records the votes in a table.</summary>
    public void Read(MembershipTableData table)
    {
        long now = time.GetTimestamp();
        long before = Interlocked.Exchange(ref _readAt, now);
        TimeSpan sinceRead = before == long.MinValue ? TimeSpan.MaxValue : time.GetElapsedTime(before, now);
        DateTime wall = time.GetUtcNow().UtcDateTime;
        HashSet<(SiloAddress, SiloAddress)> there = [];
        foreach ((MembershipEntry row, _) in table.Members)
        {
            foreach ((SiloAddress voter, DateTime reported) in row.SuspectTimes ?? [])
            {
                there.Add((row.SiloAddress, voter));
                if (_votes.GetValueOrDefault((row.SiloAddress, voter)) is { } known && known.Reported == reported)
                    continue;

                // The vote was cast since the last read. Use the voter's timestamp if it is plausible, and the current time otherwise.
                TimeSpan age = wall - reported;
                _votes[(row.SiloAddress, voter)] = new Vote(reported, now, age >= TimeSpan.Zero && age <= sinceRead ? age : TimeSpan.Zero);
            }
        }

        foreach ((SiloAddress, SiloAddress) gone in _votes.Keys.Where(vote => !there.Contains(vote)))
            _votes.TryRemove(gone, out _);
    }

    /// <summary>Returns whether a vote is still valid.</summary>
    public bool Holds(SiloAddress silo, SiloAddress voter) =>
        _votes.GetValueOrDefault((silo, voter)) is not { } vote || vote.Age + time.GetElapsedTime(vote.SeenAt) < lifetime;

    /// <summary>A vote.</summary>
    /// <param name="Reported">The time of the vote on the voter's clock.</param>
    /// <param name="SeenAt">The timestamp when this silo first saw the vote.</param>
    /// <param name="Age">The age of the vote at that time.</param>
    private sealed record Vote(DateTime Reported, long SeenAt, TimeSpan Age);
}
