using Grid.Replication.Primary;
using Grid.Transport;

namespace Grid.Tests.Simulation;

/// <summary>
/// The worker thread of a primary. A long procedure needs no real thread: it runs the world's other events from inside its own code.
/// </summary>
internal sealed class SimWorker(SimPrimary primary) : IWorkQueue
{
    private readonly World _world = primary.Silo.World;

    /// <summary>The worker whose call is running on this thread.</summary>
    [field: ThreadStatic]
    public static SimWorker? Current { get; private set; }

    /// <summary>Whether a long procedure is running.</summary>
    public bool IsBusy { get; private set; }

    public void Queue(IThreadPoolWorkItem work) => _world.After(_world.Random.Below(300), primary.Silo, () =>
    {
        SimWorker? outer = Current;
        Current = this;
        try
        {
            work.Execute();
        }
        finally
        {
            Current = outer;
        }
    });

    /// <summary>Lets time pass inside a procedure, and checks that the shard neither changes nor loses its lease because of it.</summary>
    public void StayBusy()
    {
        // Calls return in the reverse order of their start, so only one at a time can be long.
        if (!_world.Chaos || _world.IsInsideStep)
            return;
        (SimSilo silo, ShardPrimary core) = (primary.Silo, primary.Core);
        IsBusy = true;
        (long logEnd, bool hadLease) = (core.LogEnd, core.HoldsLease(primary.Now));
        int ms = _world.Random.Between(1, _world.Random.Chance(0.5) ? 50 : 2 * primary.Options.LeaseMs);
        _world.Count("LongProcedure");
        _world.Note($"{silo.Name} shard {primary.Copy.Shard} is busy for {ms} ms");
        _world.NoteCause(silo, "busy");
        silo.Trouble(_world.NowMs + ms);
        _world.RunInsideStep(_world.NowMs + ms);
        while (silo.Up && silo.FrozenUntilUs > _world.NowUs)
            _world.RunInsideStep((silo.FrozenUntilUs / 1000) + 1);
        IsBusy = false;
        _world.NoteCause(silo, "was busy");
        if (!silo.Up || !core.OwnsCopy)
            return;
        if (core.LogEnd != logEnd)
            _world.Fail($"Invariant 18: shard {primary.Copy.Shard} changed on {silo.Name} while a procedure was running.");
        if (_world.Plan.IsReliable && hadLease && !core.HoldsLease(primary.Now))
            _world.Fail($"Invariant 12: shard {primary.Copy.Shard} lost its lease on {silo.Name} during a procedure of {ms} ms.");
    }
}
