namespace Grid.Node.Requests;

/// <summary>
/// The primaries that the other silos have reported. If a silo does not respond to this one but to a third, its primaries are reached
/// through that third silo. No quorum suspends either side of such a partition, so it can last indefinitely.
/// </summary>
/// <remarks>Not thread-safe. Bounded by the active silos.</remarks>
internal sealed class PrimaryLocations
{
    /// <summary>The missed polls after which a detour is sought. By then, the others have also missed one if the silo is down.</summary>
    private const int MissesForDetour = 2;

    private readonly Dictionary<string, Report> _reports = [];

    /// <summary>The silos that have not missed their last poll.</summary>
    public string[] Responsive => [.. _reports.Where(static report => report.Value.Misses == 0).Select(static report => report.Key)];

    /// <summary>Records a silo's own answer.</summary>
    public void OnAnswer(string silo, int[] primaries) => _reports[silo] = new Report(primaries, Misses: 0, Via: null);

    /// <summary>Records the primaries that a silo has sent. They do not show that it responds to this silo.</summary>
    public void OnReport(string silo, int[] primaries)
    {
        Report? last = _reports.GetValueOrDefault(silo);
        if (last is null || (last.Misses == 0 && last.Primaries != primaries))
            OnAnswer(silo, primaries);
    }

    /// <summary>Returns whether a silo has missed its last poll.</summary>
    public bool IsMissed(string silo) => _reports.GetValueOrDefault(silo)?.Misses > 0;

    /// <summary>Returns the silo through which another one is reached, or null.</summary>
    public string? FindRelay(string silo) => _reports.GetValueOrDefault(silo)?.Via;

    /// <summary>Records a missed poll. An existing detour stays until <see cref="OnDetour"/> replaces it.</summary>
    /// <returns>True if the caller should ask the responsive silos for this silo's primaries.</returns>
    public bool OnMiss(string silo)
    {
        Report? last = _reports.GetValueOrDefault(silo);
        int misses = Math.Min((last?.Misses ?? 0) + 1, MissesForDetour);
        _reports[silo] = last?.Via is null ? new Report([], misses, Via: null) : last;
        return misses == MissesForDetour;
    }

    /// <summary>Records which silo reaches an unresponsive one, and the primaries that it sees there. Null means that none does.</summary>
    public void OnDetour(string silo, string? via, int[] primaries)
    {
        if (_reports.GetValueOrDefault(silo) is { Misses: MissesForDetour })
            _reports[silo] = new Report(primaries, MissesForDetour, via);
    }

    /// <summary>Returns only what a silo has reported itself, so that two silos cannot keep each other's detours alive.</summary>
    public int[] ReportedBy(string silo) => _reports.GetValueOrDefault(silo) is { Misses: 0 } report ? report.Primaries : [];

    /// <summary>Forgets the silos that are not active, and returns each shard's silo and the silo to send its requests to.</summary>
    public (string?[] Silos, string?[] NextHops) Map(IReadOnlyList<string> active, int shardCount)
    {
        foreach (string gone in _reports.Keys.Except(active).ToArray())
            _reports.Remove(gone);
        string?[] silos = new string?[shardCount];
        string?[] nextHops = new string?[shardCount];

        // A silo's own report overrides one that another silo has passed on.
        foreach ((string silo, Report report) in _reports.OrderBy(static report => report.Value.Via is null))
        {
            if (report.Via is { } via && !active.Contains(via))
                continue;
            foreach (int shard in report.Primaries.Where(shard => shard < shardCount))
            {
                silos[shard] = silo;
                nextHops[shard] = report.Via ?? silo;
            }
        }

        return (silos, nextHops);
    }

    private sealed record Report(int[] Primaries, int Misses, string? Via);
}
