using System.Collections.Concurrent;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Demotion;
using Grid.Replication.Primary;
using Grid.Replication.Suspension;
using Grid.Replication.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Pairs;
using Grid.Silo.Time;
using Grid.Transport;
using Grid.Transport.Frames;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Sends heartbeats to the silos that <see cref="HeartbeatPlan"/> selects. They show which silos are unresponsive, and whether this silo can
/// reach a majority of the cluster. A response counts toward the majority only after this silo has caught up with the responder's
/// membership version, which is how a partitioned silo learns that it was declared dead.
/// </summary>
/// <remarks>Thread-safe. Orleans' response timeout limits the number of heartbeats in flight.</remarks>
internal sealed partial class PeerHeartbeat(
    IGridSiloServiceClient silos,
    SiloMembership membership,
    IClusterMembershipService cluster,
    GridSettings settings,
    CopyClock copies,
    TimeProvider time,
    ILogger<PeerHeartbeat> logger,
    ControlCalls? direct = null,
    PeerDelays? delays = null) : SiloLoop
{
    /// <summary>How long all silos receive heartbeats after a majority was last needed. The moves of one rebalance share this time.</summary>
    private const int MajorityLingerMs = 5000;

    /// <summary>A silo must answer an Orleans call this often, because the direct connection does not show that its messaging works.</summary>
    private const int OrleansCallPeriodMs = 5000;

    private readonly Lock _round = new();
    private readonly SiloContacts _contacts = new();
    private readonly SilenceClock _silence = new();
    private readonly WakeTimer _majorityNeeded = new(time);
    private readonly ConcurrentDictionary<string, Contact> _last = new(StringComparer.Ordinal);

    /// <summary>The send time of the last Orleans call that each silo has answered.</summary>
    private readonly ConcurrentDictionary<string, long> _calledAtMs = new(StringComparer.Ordinal);
    private HeartbeatPlan? _plan;

    /// <summary>Occurs when <see cref="HeartbeatPlan.Suspects"/> has changed. Handlers must not block.</summary>
    public event Action? SuspectsChanged;

    /// <summary>Occurs after each round of heartbeats, on one thread at a time. Handlers must not block.</summary>
    public event Action? RoundSent;

    /// <summary>Selects the receivers.</summary>
    public HeartbeatPlan Plan => _plan ?? LazyInitializer.EnsureInitialized(ref _plan, CreatePlan);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The time between two heartbeats to a silo.</summary>
    public TimeSpan Period => TimeSpan.FromMilliseconds(Math.Min(settings.Current.ReplicaTimeoutMs / 12, settings.Current.ProbeTimeoutMs));

    /// <summary>The longest <see cref="SilenceMs"/> of any silo.</summary>
    public long LongestSilenceMs => _silence.LongestMs(time.NowMs);

    /// <summary>Whether the copies' clock starts the rounds, so that heartbeats share their writes with lease requests.</summary>
    private bool FollowsCopyClock => direct is not null && copies.IsRunning && Period.TotalMilliseconds == Ticks.RestMs;

    /// <summary>Returns the latest time since which a majority of the silos with data, including this one, have responded.</summary>
    /// <remarks>In a large cluster, this time advances only after <see cref="KeepMajority"/>.</remarks>
    public long MajorityAtMs(long nowMs) => _contacts.MajorityAtMs(membership.Current.Data.Active, membership.Local, nowMs);

    /// <summary>Keeps <see cref="MajorityAtMs"/> current for a few seconds. Sends nothing on the calling thread.</summary>
    public void KeepMajority(long nowMs)
    {
        if (Plan.IncludeAll(nowMs + MajorityLingerMs, nowMs))
            _majorityNeeded.Wake();
    }

    /// <summary>Contacts the silos that are not watched, and waits briefly for them. Updates <see cref="MajorityAtMs"/> once.</summary>
    public async Task ContactUnwatchedAsync()
    {
        IEnumerable<string> unwatched = membership.Current.Active.Where(silo => silo != membership.Local && !Plan.IsWatched(silo));
        Task answers = Task.WhenAll(unwatched.Select(silo => AskAsync(silo, Stopping)));
        await answers.WaitAsync(Period, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Returns the outcome of the latest heartbeats to a silo.</summary>
    public Contact LastOf(string silo) => _last.GetValueOrDefault(silo, Contact.None);

    /// <summary>Returns how long a silo has left heartbeats unanswered while this silo was running.</summary>
    public long SilenceMs(string silo) => _silence.SilenceMs(silo, time.NowMs);

    /// <summary>Records that a silo's port refuses connections, which counts as the given silence until the silo responds.</summary>
    public void OnRefused(string silo, long silenceMs)
    {
        Note(silo, LastOf(silo) with { WasRefused = true });
        _silence.Raise(silo, silenceMs, time.NowMs);
    }

    /// <summary>Returns whether a silo has answered one of the latest heartbeats.</summary>
    public bool IsResponsive(string silo) =>
        time.NowMs - LastOf(silo).AnsweredAtMs < Period.TotalMilliseconds + settings.Current.ProbeTimeoutMs;

    protected override Task RunAsync(CancellationToken stopping) =>
        RunConcurrentlyAsync(stopping, SendRoundsAsync, ContactNewSilosAsync, ContactMajorityAsync);

    protected override void Dispose(bool disposing)
    {
        base.Dispose(disposing);
        _majorityNeeded.Dispose();
    }

    private HeartbeatPlan CreatePlan() => new(membership.Local, _silence);

    /// <summary>A primary that has just lost its last replica has no lease until a majority responds, so it cannot wait for a round.</summary>
    private async Task ContactMajorityAsync(CancellationToken stopping)
    {
        while (true)
        {
            await _majorityNeeded.WaitAsync(Timeout.InfiniteTimeSpan, stopping);
            await ContactUnwatchedAsync();
        }
    }

    /// <summary>
    /// Contacts a silo as soon as it joins. It counts toward the size of the cluster from then on, so waiting for the next round could
    /// leave this silo without a majority, and its primaries without a lease, until then. A new process can take tenths of a second to
    /// respond at that point, so it is also contacted while it is still joining.
    /// </summary>
    private async Task ContactNewSilosAsync(CancellationToken stopping)
    {
        SiloMembership.View? known = null;
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            SiloMembership.View view = membership.Current;
            foreach (string silo in view.Joined.Except(known?.Joined ?? []).Where(silo => silo != membership.Local))
                ContactAsync(silo).Ignore();
            foreach (string silo in view.Joining.Except(known?.Joining ?? []))
                AskAsync(silo, stopping).Ignore();
            known = view;
        }

        async Task ContactAsync(string silo)
        {
            await AskAsync(silo, stopping).ConfigureAwait(false);
            copies.WakeAll();
        }
    }

    private async Task SendRoundsAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        membership.SiloResumed += _silence.Reset;
        copies.RestPeriodElapsed += SendRoundWithCopies;
        try
        {
            SendRound(stopping);
            while (await timer.WaitForNextTickAsync(stopping))
            {
                if (!FollowsCopyClock)
                    SendRound(stopping);
                if (timer.Period != Period)
                    timer.Period = Period;
            }
        }
        finally
        {
            copies.RestPeriodElapsed -= SendRoundWithCopies;
            membership.SiloResumed -= _silence.Reset;
        }

        void SendRoundWithCopies()
        {
            if (FollowsCopyClock)
                SendRound(stopping);
        }
    }

    private void SendRound(CancellationToken stopping)
    {
        lock (_round)
        {
            SiloMembership.View view = membership.Current;
            long suspendMs = (long)settings.Current.ProbeTimeoutMs * settings.Current.ProbesMissedMax;
            string[] suspects = Plan.Suspects;
            foreach (string silo in Plan.BeginRound(view.Joined, view.Active, suspendMs, (long)Period.TotalMilliseconds, time.NowMs))
                _ = MayAskDirectly(silo) ? AskDirectlyAsync(silo, stopping) : AskAsync(silo, stopping);
            if (Plan.Suspects != suspects)
                SuspectsChanged?.Invoke();
            ForgetGone(view);
            RoundSent?.Invoke();
        }
    }

    private void ForgetGone(SiloMembership.View view)
    {
        foreach ((string silo, _) in _last)
        {
            if (view.Alive.Contains(silo))
                continue;
            _last.TryRemove(silo, out _);
            _calledAtMs.TryRemove(silo, out _);
        }
    }

    private bool MayAskDirectly(string silo) =>
        _calledAtMs.TryGetValue(silo, out long calledAtMs)
        && time.NowMs - calledAtMs < OrleansCallPeriodMs
        && direct?.IsAvailable(silo, FrameKind.Heartbeat) == true;

    private async Task AskDirectlyAsync(string silo, CancellationToken stopping)
    {
        long askedAtMs = time.NowMs;
        try
        {
            MembershipVersion version = await direct!.SendHeartbeatAsync(silo).ConfigureAwait(false);
            NoteAnswer(silo, askedAtMs);
            if (membership.Current.Version >= version)
            {
                _contacts.OnAnswer(silo, askedAtMs);
                return;
            }
        }
        catch (RequestLostException failure)
        {
            LogNoAnswer(silo, failure.Message);
        }

        // An Orleans call shows whether the silo is reachable, and refreshes the membership. It must not start on the reading thread.
        await Task.Run(() => AskAsync(silo, stopping), CancellationToken.None).ConfigureAwait(false);
    }

    private async Task AskAsync(string silo, CancellationToken stopping)
    {
        long askedAtMs = time.NowMs;
        try
        {
            MembershipVersion version = await silos.At(silo).GreetAsync().ConfigureAwait(false);
            _calledAtMs[silo] = askedAtMs;
            NoteAnswer(silo, askedAtMs);
            TimeSpan timeout = TimeSpan.FromMilliseconds(settings.Current.ReplicaTimeoutMs / 4);
            if (membership.Current.Version < version)
                await cluster.Refresh(version, stopping).AsTask().WaitAsync(timeout, silos.Time, stopping).ConfigureAwait(false);
            _contacts.OnAnswer(silo, askedAtMs);
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException or OperationCanceledException)
        {
            if (failure is not (TimeoutException or OperationCanceledException) && !membership.Current.Joining.Contains(silo))
                Note(silo, LastOf(silo) with { WasRefused = true });
            LogNoAnswer(silo, failure.Message);
        }
    }

    /// <summary>Even a late response proves that the silo is running. It counts as of the time of the request.</summary>
    private void NoteAnswer(string silo, long askedAtMs)
    {
        _silence.Reset(silo);
        delays?.MeterOf(silo).Record(time.NowMs - askedAtMs, (long)Period.TotalMilliseconds);
        Note(silo, new Contact(askedAtMs, WasRefused: false));
    }

    private void Note(string silo, Contact contact) => _last.AddOrUpdate(
        silo, static (_, latest) => latest, static (_, before, latest) => latest with { AnsweredAtMs = Math.Max(before.AnsweredAtMs, latest.AnsweredAtMs) }, contact);

    [LoggerMessage(EventId = 2113, Level = LogLevel.Debug, Message = "Heartbeat to silo {Silo} failed: {Reason}")]
    private partial void LogNoAnswer(string silo, string reason);

    /// <summary>The outcome of the latest heartbeats to a silo.</summary>
    /// <param name="AnsweredAtMs">The send time of the last answered heartbeat; far in the past if none was answered.</param>
    /// <param name="WasRefused">Whether the last heartbeat failed because the silo could not be reached.</param>
    internal readonly record struct Contact(long AnsweredAtMs, bool WasRefused)
    {
        public static Contact None { get; } = new(long.MinValue / 2, false);
    }
}
