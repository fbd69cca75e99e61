using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Node.Time;
using Grid.Replication.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Membership.Peers;

/// <summary>Detects wall-clock jumps and slews the expiry clock toward the wall clock.</summary>
internal sealed partial class ClockWatch(IGridSiloServiceClient silos, SiloMembership membership, EventRing events, TimeProvider time, ILogger<ClockWatch> logger) : SiloLoop
{
    /// <summary>Smaller changes are normal clock synchronization.</summary>
    public static readonly TimeSpan LeastJump = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(1);

    private long? _aheadMs;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Reports a jump if the offset between the wall clock and the monotonic clock has changed.</summary>
    /// <param name="clocks">The current readings of both clocks.</param>
    /// <param name="leftMs">How far the expiry clock is behind the wall clock.</param>
    public void Poll(Instant clocks, long leftMs)
    {
        long aheadMs = clocks.UnixMs - clocks.MonotonicMs;
        long jumpedMs = aheadMs - (_aheadMs ?? aheadMs);
        _aheadMs = aheadMs;
        if (Math.Abs(jumpedMs) < LeastJump.TotalMilliseconds)
            return;
        string way = jumpedMs > 0 ? "forward" : "back";
        string by = Text(jumpedMs);
        string until = Text(leftMs * GridTime.FollowsByOneIn);
        events.Add(EventKind.Failure, EventSeverity.Warning, $"the wall clock of this silo's machine was set {way} by {by}; entries keep their lifetimes to within 10% while the expiry clock catches up, which takes {until}");
        LogJumped(way, by, until);
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        long?[] aheadMs = await Task.WhenAll(membership.Current.Active.Where(silo => silo != membership.Local).Select(AheadMsAsync)).ConfigureAwait(false);
        if (SiloClock.Of(time).Join([.. aheadMs.OfType<long>()]) is var setMs and not 0)
            LogJoined(Text(setMs), setMs > 0 ? "ahead of" : "behind");
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        do
            Poll(SiloClock.Of(time).Wall, SiloClock.Of(time).FollowWall());
        while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false));
    }

    /// <summary>Returns how far another silo's expiry clock is ahead of this silo's, or null if it does not respond.</summary>
    private async Task<long?> AheadMsAsync(string silo)
    {
        long askedAtMs = time.NowMs;
        SiloFacts facts = await silos.AskAsync(silo, static there => there.GetFactsAsync(), AnswerTime, LogNoTime).ConfigureAwait(false);
        Instant now = time.Now;
        return facts.UnixMs == 0 ? null : facts.UnixMs + ((now.MonotonicMs - askedAtMs) / 2) - now.UnixMs;
    }

    private static string Text(long ms) => TimeSpan.FromSeconds(Math.Round(Math.Abs(ms) / 1000.0)).ToString("c", CultureInfo.InvariantCulture);

    [LoggerMessage(EventId = 2104, Level = LogLevel.Warning,
        Message = "The cluster's expiry clock is {By} {Way} this machine's clock; this silo adopts the cluster's time and, like the others, converges on the wall clock gradually")]
    private partial void LogJoined(string by, string way);

    [LoggerMessage(EventId = 2105, Level = LogLevel.Debug, Message = "Failed to read the expiry clock of silo {Silo}: {Reason}")]
    private partial void LogNoTime(string silo, string reason);

    [LoggerMessage(EventId = 2106, Level = LogLevel.Warning,
        Message = "The wall clock was set {Way} by {By}. Entries keep their lifetimes to within 10% while the expiry clock catches up, which takes {Until}. Keep the clocks of all machines synchronized (chrony, ntpd)")]
    private partial void LogJumped(string way, string by, string until);
}
