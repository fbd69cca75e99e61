using System.Collections.Concurrent;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Translates the heartbeat times in the membership table to this silo's clock. Each silo writes its own time, and Orleans compares it with
/// the local time. Without translation, a silo whose clock is ahead would consider all others stale and declare one dead by its vote alone,
/// and a silo whose clock is behind would wait for votes from dead silos.
/// </summary>
/// <remarks>
/// A reported time is used as long as it is plausible: a new or changed row must have been written since the previous read. On the first
/// read, a joining silo is assumed to have joined just now, because it has sent no heartbeat yet. Thread-safe. Bounded by the number of
/// rows.
/// </remarks>
internal sealed class HeartbeatTimes(TimeProvider time)
{
    private const long Never = long.MinValue;
    private static readonly TimeSpan SameWithin = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<SiloAddress, Sign> _signs = new();
    private long _readAt = Never;

    /// <summary>Returns the table with its times translated to this silo's clock.</summary>
    public MembershipTableData Read(MembershipTableData table)
    {
        long now = time.GetTimestamp();
        long before = Interlocked.Exchange(ref _readAt, now);
        TimeSpan? sinceRead = before == Never ? null : time.GetElapsedTime(before, now);
        DateTime wall = time.GetUtcNow().UtcDateTime;
        foreach (SiloAddress gone in _signs.Keys.Where(silo => table.TryGet(silo) is null))
            _signs.TryRemove(gone, out _);
        return new MembershipTableData([.. table.Members.Select(row => Tuple.Create(Read(row.Item1, wall, now, sinceRead), row.Item2))], table.Version);
    }

    /// <summary>Returns the estimated time since a silo's last heartbeat, or zero for an unknown silo.</summary>
    public TimeSpan SilenceOf(SiloAddress silo) => _signs.TryGetValue(silo, out Sign? sign) ? sign.Age + time.GetElapsedTime(sign.At) : TimeSpan.Zero;

    /// <summary>Returns a row for writing, with the times that its silo originally reported.</summary>
    public MembershipEntry Write(MembershipEntry row)
    {
        if (!_signs.TryGetValue(row.SiloAddress, out Sign? sign))
            return row;
        MembershipEntry reported = Copy(row);
        reported.StartTime = sign.Started;
        if (row.IAmAliveTime == sign.Shown)
            reported.IAmAliveTime = sign.Reported;
        return reported;
    }

    /// <summary>Returns a shallow copy of a row.</summary>
    public static MembershipEntry Copy(MembershipEntry row) => new()
    {
        SiloAddress = row.SiloAddress,
        Status = row.Status,
        SuspectTimes = row.SuspectTimes,
        ProxyPort = row.ProxyPort,
        HostName = row.HostName,
        SiloName = row.SiloName,
        RoleName = row.RoleName,
        UpdateZone = row.UpdateZone,
        FaultZone = row.FaultZone,
        StartTime = row.StartTime,
        IAmAliveTime = row.IAmAliveTime,
    };

    private MembershipEntry Read(MembershipEntry row, DateTime wall, long now, TimeSpan? sinceRead)
    {
        Sign? before = _signs.GetValueOrDefault(row.SiloAddress);
        TimeSpan age;
        if (before?.Reported == row.IAmAliveTime)
        {
            age = before.Age + time.GetElapsedTime(before.At, now);
        }
        else
        {
            age = wall - (row.IAmAliveTime > row.StartTime ? row.IAmAliveTime : row.StartTime);
            TimeSpan ageMax = sinceRead ?? (row.Status is SiloStatus.Created or SiloStatus.Joining ? TimeSpan.Zero : TimeSpan.MaxValue);
            age = age > ageMax ? ageMax : age > TimeSpan.Zero ? age : TimeSpan.Zero;
        }

        MembershipEntry shown = Copy(row);
        shown.IAmAliveTime = wall - age;

        // Ignore the small drift that always exists, because a later time would look like a new heartbeat.
        if (before is not null && before.Reported == row.IAmAliveTime && (shown.IAmAliveTime - before.Shown).Duration() < SameWithin)
            shown.IAmAliveTime = before.Shown;

        // Preserve the reported uptime, because Orleans terminates a silo that has been joining for too long.
        TimeSpan ran = row.IAmAliveTime > row.StartTime ? row.IAmAliveTime - row.StartTime : TimeSpan.Zero;
        shown.StartTime = new DateTime(Math.Max(shown.IAmAliveTime.Ticks - ran.Ticks, 0), DateTimeKind.Utc);
        _signs[row.SiloAddress] = new Sign(row.StartTime, row.IAmAliveTime, shown.IAmAliveTime, age, now);
        return shown;
    }

    /// <summary>A silo's last heartbeat.</summary>
    /// <param name="Started">The start time that the silo reported.</param>
    /// <param name="Reported">The heartbeat time that the silo reported.</param>
    /// <param name="Shown">The heartbeat time on this silo's clock, as of the last read.</param>
    /// <param name="Age">The age of the heartbeat at the last read.</param>
    /// <param name="At">The timestamp of the last read.</param>
    private sealed record Sign(DateTime Started, DateTime Reported, DateTime Shown, TimeSpan Age, long At);
}
