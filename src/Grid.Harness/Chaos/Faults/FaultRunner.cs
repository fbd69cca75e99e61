using Grid.Harness.Networks;
using Grid.Server;

namespace Grid.Harness.Chaos.Faults;

/// <summary>Injects and heals faults.</summary>
internal sealed class FaultRunner(ChaosNetwork network, ChaosCluster cluster, ClusterObserver observer)
{
    /// <summary>Longer than the slowest shutdown: up to 25 s for handovers, plus 30 s for the host.</summary>
    private static readonly TimeSpan StopTime = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan RecoveryTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan StutterPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StutterPause = TimeSpan.FromMilliseconds(300);

    /// <summary>Injects a fault and waits for its duration.</summary>
    /// <exception cref="CommandException">A silo did not exit after SIGTERM, or a rolling restart stalled.</exception>
    public async Task CarryOutAsync(Fault fault, CancellationToken cancellation)
    {
        if (fault.Kind == FaultKind.Rolling)
        {
            await RestartInTurnAsync(fault, cancellation);
            return;
        }

        if (fault.EndsProcesses)
            await observer.NoteGoneAsync([.. fault.Silos.Select(ChaosCluster.NameOf)]);
        cluster.Mark($"{fault}");
        switch (fault.Kind)
        {
            case FaultKind.Kill or FaultKind.Restart or FaultKind.KillMost:
                foreach (int silo in cluster.ProcessesOn(fault.Silos))
                    cluster.Silo(silo)?.Kill();
                break;
            case FaultKind.Stop:
                foreach (int silo in cluster.ProcessesOn(fault.Silos))
                    await StopAsync(silo);
                break;
            case FaultKind.PoisonEvent:
                // The round publishes it.
                return;
            case FaultKind.DatabaseRestart or FaultKind.DatabaseFreeze:
                await cluster.Database!.InterruptAsync(crashes: fault.Kind == FaultKind.DatabaseRestart, fault.Time, cancellation);
                return;
            case FaultKind.Freeze or FaultKind.LongFreeze or FaultKind.FreezeMost:
                foreach (int silo in cluster.ProcessesOn(fault.Silos))
                    cluster.Silo(silo)?.Freeze();
                break;
            case FaultKind.Delay or FaultKind.PacketLoss:
                await network.ImpairAsync(fault.Silos[0], fault.Impairment!, fault.Time, cancellation);
                return;
            case FaultKind.Stutter:
                await StutterAsync(fault, cancellation);
                return;
            default:
                foreach ((int from, int to) in CutsOf(fault))
                    await network.CutAsync(from, to);
                break;
        }

        await Task.Delay(fault.Time, cancellation);
    }

    /// <summary>Heals a fault: removes its partitions, or resumes and restarts its silos.</summary>
    public async Task RepairAsync(Fault fault)
    {
        if (fault.Kind is FaultKind.Delay or FaultKind.PacketLoss or FaultKind.Stutter)
        {
            // The fault has ended by itself. The observer counts a demotion only if it polls before that ends too.
            await observer.TryGetStatusAsync();
            return;
        }

        if (fault.Kind is FaultKind.Isolate or FaultKind.Split or FaultKind.OneWay or FaultKind.Bridge)
        {
            foreach ((int from, int to) in CutsOf(fault))
                await network.RepairAsync(from, to);
            return;
        }

        foreach (int silo in cluster.ProcessesOn(fault.Silos))
        {
            cluster.Silo(silo)?.Thaw();
            cluster.StartSilo(silo);
        }
    }

    private async Task StutterAsync(Fault fault, CancellationToken cancellation)
    {
        for (TimeSpan elapsed = TimeSpan.Zero; elapsed < fault.Time; elapsed += StutterPeriod)
        {
            foreach (int silo in cluster.ProcessesOn(fault.Silos))
                cluster.Silo(silo)?.Freeze();
            await Task.Delay(StutterPause, cancellation);
            foreach (int silo in cluster.ProcessesOn(fault.Silos))
                cluster.Silo(silo)?.Thaw();
            await Task.Delay(StutterPeriod - StutterPause, cancellation);
        }
    }

    private async Task RestartInTurnAsync(Fault rolling, CancellationToken cancellation)
    {
        foreach (int silo in rolling.Silos)
        {
            Fault stop = rolling with { Kind = FaultKind.Stop, Silos = [silo] };
            await CarryOutAsync(stop, cancellation);
            await RepairAsync(stop);
            if (await cluster.UntilHealthyAsync(observer, RecoveryTimeout, cancellation) is { } missing)
            {
                throw new CommandException(
                    ExitCode.No,
                    $"the cluster did not recover within {RecoveryTimeout.TotalSeconds} s of restarting silo-{silo}: {missing}");
            }
        }
    }

    private async Task StopAsync(int silo)
    {
        if (cluster.Silo(silo) is not { } process)
            return;
        process.Terminate();
        if (!await process.EndsWithinAsync(StopTime))
            throw new CommandException(ExitCode.Failed, $"silo-{silo} did not exit within {StopTime.TotalSeconds} s of SIGTERM.");
    }

    /// <summary>Returns the directed links that a partition cuts.</summary>
    private IEnumerable<(int From, int To)> CutsOf(Fault fault)
    {
        if (fault.Kind == FaultKind.Bridge)
            return [(fault.Silos[0], fault.Silos[1]), (fault.Silos[1], fault.Silos[0])];
        int[] others = [.. Enumerable.Range(0, cluster.Count).Except(fault.Silos)];
        if (fault.Kind == FaultKind.OneWay)
            return (fault.Silos.Count > 1 ? [fault.Silos[1]] : others).Select(to => (fault.Silos[0], to));
        if (fault.WithStore)
            others = [.. others, ChaosNetwork.Store];
        return fault.Silos.SelectMany(_ => others, static (one, other) => (one, other)).SelectMany(static pair => new[] { pair, (pair.other, pair.one) });
    }
}
