using Grid.Replication.Suspension;
using Orleans.Configuration;

namespace Grid.Silo.Membership.Peers;

/// <summary>Derives the <see cref="SilenceLimits"/> from the options of Grid and Orleans.</summary>
internal static class SilenceSettings
{
    /// <summary>
    /// Computes the limits. If the application has configured Orleans' probes, it has chosen when its silos are declared dead: that time
    /// is the minimum, and it replaces the default of <see cref="GridOptions.MaxPauseMs"/>.
    /// </summary>
    public static SilenceLimits ToLimits(GridOptions grid, ClusterMembershipOptions orleans)
    {
        long suspendMs = (long)grid.ProbeTimeoutMs * grid.ProbesMissedMax;
        bool isConfigured = ProbesOf(orleans) != ProbesOf(new ClusterMembershipOptions());
        long probesMs = isConfigured ? (long)orleans.ProbeTimeout.TotalMilliseconds * orleans.NumMissedProbesLimit : 0;
        long pauseMs = isConfigured && grid.MaxPauseMs == GridOptions.DefaultMaxPauseMs ? 0 : grid.MaxPauseMs;
        return new SilenceLimits(
            suspendMs,
            Math.Max(suspendMs, probesMs),
            Math.Max(suspendMs + pauseMs, probesMs),
            (long)orleans.IAmAliveTablePublishTimeout.TotalMilliseconds * orleans.NumMissedTableIAmAliveLimit);
    }

    private static (TimeSpan Timeout, TimeSpan Min, TimeSpan Max, int Missed) ProbesOf(ClusterMembershipOptions options) =>
        (options.ProbeTimeout, options.MinProbeTimeout, options.MaxProbeTimeout, options.NumMissedProbesLimit);
}
