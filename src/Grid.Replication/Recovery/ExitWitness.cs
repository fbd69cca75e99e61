namespace Grid.Replication.Recovery;

/// <summary>Remembers the silos that had this one in contact until they exited, by their voter IDs.</summary>
/// <remarks>
/// Each silo sends the results of its <see cref="ContactCheck"/> on a connection that carries nothing else. An orderly close follows all
/// bytes that were sent, so the report before it is the silo's last, however late both arrive. Reads no clock. Thread-safe.
/// </remarks>
internal sealed class ExitWitness
{
    /// <summary>A proxy also closes in order when its own connection has timed out, which takes at least 10 s of silence.</summary>
    public const int MaxReportAgeMs = 8000;

    private const int MaxSilos = 1024;

    private readonly Dictionary<Guid, Report> _last = [];
    private readonly Lock _lock = new();

    /// <summary>Records a silo's report.</summary>
    public void OnReport(Guid voter, bool isInContact, long nowMs)
    {
        lock (_lock)
        {
            _last[voter] = new Report(isInContact, nowMs, HasExited: false);
            if (_last.Count > MaxSilos)
                _last.Remove(_last.MinBy(static silo => silo.Value.AtMs).Key);
        }
    }

    /// <summary>Records that the connection with a silo's reports was closed in order. A reset proves nothing.</summary>
    public void OnClosed(Guid voter, long nowMs)
    {
        lock (_lock)
        {
            if (_last.TryGetValue(voter, out Report last) && last.IsInContact && nowMs - last.AtMs <= MaxReportAgeMs)
                _last[voter] = last with { HasExited = true };
        }
    }

    /// <summary>Returns whether this silo has witnessed a voter's exit.</summary>
    public bool HasWitnessed(Guid voter)
    {
        lock (_lock)
            return _last.GetValueOrDefault(voter).HasExited;
    }

    private readonly record struct Report(bool IsInContact, long AtMs, bool HasExited);
}
