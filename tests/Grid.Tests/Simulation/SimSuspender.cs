using Grid.Replication.Suspension;

namespace Grid.Tests.Simulation;

/// <summary>The shell around <see cref="Suspensions"/> and <see cref="SilenceClock"/> on one silo: suspends, resumes and votes dead.</summary>
internal sealed class SimSuspender(SimSilo silo)
{
    private readonly World _world = silo.World;
    private readonly SilenceClock _silence = new();
    private readonly Dictionary<string, long> _answeredAtMs = [];

    /// <summary>The newest value that this silo knows.</summary>
    public Suspensions Known { get; private set; } = Suspensions.None;

    private long NowMs => _world.Now(silo).MonotonicMs;

    private int LimitMs => _world.Plan.SuspendMs;

    /// <summary>A round of heartbeats is about to be sent.</summary>
    public void OnRound(int periodMs)
    {
        string[] others = [.. silo.Alive.Where(other => other != silo.Name).Order(StringComparer.Ordinal)];
        _silence.OnRound(others, periodMs, NowMs);
        if (!Known.Contains(silo.Name) && !others.Any(IsSilent))
            return;
        _world.Suspensions.Read(silo, stored =>
        {
            Learn(stored);
            if (Known.Contains(silo.Name))
                TryResume();
            else if (others.FirstOrDefault(other => IsSilent(other) && !Known.Contains(other)) is { } silent)
                TrySuspend(silent);
            foreach (string other in others.Where(MayVoteDead))
                _world.Suspensions.VoteDead(silo, other);
            WakeShards();
        });
    }

    /// <summary>A heartbeat was answered. The answer carries the other silo's value, as the facts of a real silo do.</summary>
    public void OnAnswer(string other, long askedAtMs, Suspensions known)
    {
        _silence.Reset(other);
        _answeredAtMs[other] = askedAtMs;
        Learn(known);
    }

    /// <summary>Does the supervisor's work: no client needs to notice that a shard's primary is suspended.</summary>
    private void WakeShards()
    {
        foreach (Slot slot in silo.Slots)
        {
            if (_world.Store.Current(slot.Shard).Primary is { } primary && Known.Contains(primary.Silo))
                slot.Activate();
        }
    }

    private bool IsSilent(string other) => _silence.SilenceMs(other, NowMs) >= LimitMs;

    private bool MayVoteDead(string other) =>
        _silence.SilenceMs(other, NowMs) >= LimitMs + _world.Plan.MaxPauseMs && Known.AllowsDeathVote(silo.Name, other);

    private void Learn(Suspensions next)
    {
        if (next.Version <= Known.Version)
            return;
        foreach (string resumed in Known.Silos.Except(next.Silos))
            _silence.Reset(resumed);
        Known = next;
        if (next.Contains(silo.Name))
        {
            foreach (Slot slot in silo.Slots)
                slot.Primary?.StepDown("the silo is suspended");
        }

        silo.LearnMembership();
    }

    private void TrySuspend(string silent)
    {
        Suspensions known = Known;
        List<string> witnesses = [];
        bool isProposed = false;
        OnWitness(silo.Name);
        foreach (SimSilo other in _world.Running.Where(other => other != silo && silo.Active.Contains(other.Name)))
        {
            _world.Announce(silo, other, () =>
            {
                if (other.Suspender!.Known.Version == known.Version && other.Suspender.IsSilent(silent))
                    _world.Announce(other, silo, () => OnWitness(other.Name));
            });
        }

        void OnWitness(string witness)
        {
            witnesses.Add(witness);
            if (isProposed || known.Suspend(silent, witnesses, silo.Alive) is not { } next)
                return;
            isProposed = true;
            _world.Suspensions.CompareAndSet(silo, next, Learn);
        }
    }

    private void TryResume()
    {
        string[] responsive = [.. _answeredAtMs.Where(answer => NowMs - answer.Value < LimitMs / 2).Select(answer => answer.Key)];
        if (Known.Resume(silo.Name, responsive, silo.Alive) is { } next)
            _world.Suspensions.CompareAndSet(silo, next, Learn);
    }
}
