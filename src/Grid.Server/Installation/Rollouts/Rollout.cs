using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Node.Files;
using Grid.Server.Clusters;
using Grid.Server.Installation.Hosts;
using Grid.Silo.Operators;

namespace Grid.Server.Installation.Rollouts;

/// <summary>A change to one silo.</summary>
/// <param name="Silo">The silo.</param>
/// <param name="Restarts">Whether the change needs a restart.</param>
internal sealed record SiloChange(PlannedSilo Silo, bool Restarts)
{
    public bool UsesStagedProgram { get; init; }

    /// <summary>Returns the harm that the change itself would do to a cluster, or null.</summary>
    public Func<ClusterStatus, string?> Check { get; init; } = static _ => null;

    /// <summary>Whether <see cref="Check"/> needs the memory of the silos.</summary>
    public bool AffectsMemory { get; init; }

    /// <summary>Installs the change, before any restart.</summary>
    public Func<Task> Install { get; init; } = static () => Task.CompletedTask;

    /// <summary>Records the change, when the cluster is healthy with it.</summary>
    public Func<Task> Confirm { get; init; } = static () => Task.CompletedTask;
}

/// <summary>Changes the silos of a cluster one at a time, and stops at the first failure.</summary>
/// <remarks>
/// A running silo is stopped only while all others are healthy and have its data. A change is confirmed only after the cluster has been
/// healthy with it, so a repeated command neither skips a failed silo nor carries the failure to a second one.
/// </remarks>
internal sealed class Rollout(
    ClusterDirectory cluster, IClusterControl control, Func<ClusterDirectory, PlannedSilo, ISiloHost> createHost, TextWriter output)
{
    /// <summary>The number of consecutive healthy samples. They also span the second in which a silo reloads its files.</summary>
    private const int StableSamples = 3;

    private const int SamplesPerReport = 10;

    private const string SafeOverride = "To continue anyway, silo by silo, add --skip-preflight. " +
        "Don't use --force without a backup: it restarts all silos without waiting for their copies, so data that is on no disk is lost.";

    public ClusterDirectory Cluster { get; set; } = cluster;

    public IClusterControl Control => control;

    /// <summary>The limit of each wait.</summary>
    public required TimeSpan MaxWait { get; init; }

    public required TimeProvider Time { get; init; }

    /// <summary>Waits a second between two samples of the status.</summary>
    public required Func<Task> Pause { get; init; }

    /// <summary>Receives the warnings, which are not part of the output.</summary>
    public Action<string> Warn { get; init; } = static _ => { };

    /// <summary>Whether the operator has accepted the loss of data or of writes.</summary>
    public bool IsForced { get; init; }

    /// <summary>Whether to start changes that <see cref="Preflight"/> objects to. Each step still waits for a healthy cluster.</summary>
    public bool SkipsPreflight { get; init; }

    /// <summary>Two concurrent rollouts could each stop a silo. The operating system releases the lock of a killed command.</summary>
    public static FileStream LockDirectory(string root)
    {
        try
        {
            return PrivateFiles.Open(Path.Combine(root, ".lock"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException held)
        {
            throw new CommandException(ExitCode.Failed, $"another 'grid cluster' command may be running: {held.Message}", held);
        }
    }

    public ISiloHost HostOf(PlannedSilo silo) => createHost(Cluster, silo);

    public void Report(PlannedSilo silo, string text) => Report($"{silo.Host}: {text}");

    public void Report(string text) => output.WriteLine(text);

    public string[] NamesExcept(PlannedSilo silo) => [.. Cluster.Silos.Select(static other => other.Name).Where(name => name != silo.Name)];

    /// <summary>Refuses an action for which a check of <see cref="Preflight"/> finds a harm, unless it is forced.</summary>
    public async Task ExpectSafeAsync(Func<ClusterStatus, string?> check)
    {
        if (!IsForced)
            Refusal.ThrowIf(check(await control.GetStatusAsync()));
    }

    /// <summary>Applies the changes. Silos that are down, demoted or unconfirmed come first, since the change may repair them.</summary>
    /// <param name="changes">The changes. If they are forced, the cluster is not contacted.</param>
    /// <param name="begin">Called before the first change, once they are not refused.</param>
    public async Task RunAsync(IReadOnlyList<SiloChange> changes, Action? begin = null)
    {
        if (!IsForced && !SkipsPreflight)
            ExpectHarmless(await control.GetStatusAsync(), changes);
        begin?.Invoke();
        await (IsForced ? ForceAsync(changes) : RollAsync(changes));
    }

    /// <summary>Refuses the changes that <see cref="RunAsync"/> would refuse. It only warns if the cluster does not respond.</summary>
    public async Task DryRunAsync(IReadOnlyList<SiloChange> changes)
    {
        if (IsForced || SkipsPreflight || changes.Count == 0)
            return;
        (ClusterStatus? status, string? obstacle) = await SampleAsync(static _ => null);
        if (status is null)
            Warn($"warning: the consequences were not checked: {obstacle}.");
        else
            ExpectHarmless(status, changes);
    }

    /// <summary>Waits until a check has found no obstacle several times in a row, and returns the last status.</summary>
    /// <param name="silo">The silo that is being changed.</param>
    /// <param name="check">Returns the obstacle, or null.</param>
    /// <param name="isStarting">Whether the wait fails as soon as the silo has exited.</param>
    public async Task<ClusterStatus> WaitAsync(PlannedSilo silo, Func<ClusterStatus, string?> check, bool isStarting = false)
    {
        long began = Time.GetTimestamp();
        int healthy = 0;
        string? reported = null;
        for (int sample = 1; ; sample++)
        {
            (ClusterStatus? status, string? obstacle) = await SampleAsync(check);
            healthy = obstacle is null ? healthy + 1 : 0;
            if (healthy == StableSamples)
                return status!;
            if (obstacle is not null && Time.GetElapsedTime(began) > MaxWait)
                throw new CommandException(ExitCode.Failed, $"stopped at {silo.Host} after {MaxWait.TotalSeconds} s (--wait): {obstacle}.");
            if (obstacle is not null && sample % SamplesPerReport == 0)
            {
                if (isStarting)
                    await ExpectRunningAsync(silo);
                if (obstacle != reported)
                    Report(silo, $"waiting, because {obstacle}.");
                reported = obstacle;
            }

            await Pause();
        }
    }

    /// <exception cref="CommandException">The silo has exited since it was started.</exception>
    public async Task ExpectRunningAsync(PlannedSilo silo)
    {
        if (await HostOf(silo).ReadLogAsync() is { HasExited: true } log)
            throw new CommandException(ExitCode.Failed, $"the silo on {silo.Host} has exited. The end of its log:\n{log.Tail}");
    }

    /// <summary>Returns whether a host has a silo that does not trust this cluster's certificate authority.</summary>
    public async Task<bool> IsForeignAsync(PlannedSilo silo)
    {
        string own = File.ReadAllText(Path.Combine(silo.Folder, "ca.crt")).ReplaceLineEndings("\n").Trim();
        return await HostOf(silo).ReadAsync("ca.crt") is { } trusted
            && !trusted.ReplaceLineEndings("\n").Contains(own, StringComparison.Ordinal);
    }

    /// <summary>Checks the current status once. A cluster that does not respond is an obstacle too.</summary>
    public async Task<(ClusterStatus? Status, string? Obstacle)> SampleAsync(Func<ClusterStatus, string?> check)
    {
        try
        {
            ClusterStatus status = await control.GetStatusAsync();
            return (status, check(status));
        }
        catch (Exception unreachable) when (unreachable is CommandException or GridException or OrleansException or TimeoutException)
        {
            return (null, unreachable.Message.TrimEnd('.'));
        }
    }

    private void ExpectHarmless(ClusterStatus status, IReadOnlyList<SiloChange> changes)
    {
        if (changes.Any(static change => change.AffectsMemory))
            UncheckedMemory.Warn(status, Warn);
        IEnumerable<string?> restarting =
            changes.Where(static one => one.Restarts).Select(one => RolloutHealth.Find(status, one.Silo.Name)?.Address);
        string? harm = changes.Select(change => change.Check(status)).OfType<string>().FirstOrDefault()
            ?? Preflight.CheckRestart(status, [.. restarting.OfType<string>()]);
        Refusal.ThrowIf(harm, SafeOverride);
    }

    private async Task RollAsync(IReadOnlyList<SiloChange> changes)
    {
        ClusterStatus status = await control.GetStatusAsync();
        HashSet<string> down = [.. Cluster.Silos.Select(static silo => silo.Name).Where(name => RolloutHealth.Find(status, name) is null)];
        List<(SiloChange Change, int Rank)> ranked = [];
        foreach (SiloChange change in changes)
        {
            bool isSuspect = RolloutHealth.Find(status, change.Silo.Name) is { DemotionReason: not null } or { Disk.Trouble: not null }
                || await HostOf(change.Silo).ReadAsync(HostFiles.Pending) is not null;
            ranked.Add((change, down.Contains(change.Silo.Name) ? 0 : isSuspect ? 1 : 2));
        }

        foreach ((SiloChange change, _) in ranked.OrderBy(static one => one.Rank))
        {
            bool wasDown = down.Remove(change.Silo.Name);
            string[] expected = [.. Cluster.Silos.Select(static silo => silo.Name).Except(down)];
            await ApplyAsync(change with { Restarts = change.Restarts || wasDown }, expected);
        }
    }

    private async Task ForceAsync(IReadOnlyList<SiloChange> changes)
    {
        foreach (SiloChange change in changes)
        {
            await InstallAsync(change);
            await ConfirmAsync(change);
        }
    }

    private async Task ApplyAsync(SiloChange change, string[] expected)
    {
        PlannedSilo silo = change.Silo;
        string? stopped = null;
        if (change.Restarts)
        {
            ClusterStatus before = await WaitAsync(silo, status => RolloutHealth.Find(status, silo.Name) is null
                ? null
                : RolloutHealth.CheckCanStop(status, silo.Name, NamesExcept(silo), isPermanent: false));
            stopped = RolloutHealth.Find(before, silo.Name)?.Address;
        }

        await InstallAsync(change);
        await WaitAsync(silo, CheckChanged, isStarting: change.Restarts);
        await ConfirmAsync(change);

        string? CheckChanged(ClusterStatus status) => stopped is not null && RolloutHealth.Find(status, silo.Name)?.Address == stopped
            ? $"the previous process of {silo.Name} is still a member"
            : RolloutHealth.CheckSettled(status, expected);
    }

    private async Task InstallAsync(SiloChange change)
    {
        ISiloHost host = HostOf(change.Silo);
        await host.WriteAsync(HostFiles.Pending, "A 'grid cluster' command has not confirmed its change to this silo.\n");
        await change.Install();
        if (!change.Restarts)
            return;
        Report(change.Silo, "restarting.");
        await host.RestartAsync(change.UsesStagedProgram);
    }

    private async Task ConfirmAsync(SiloChange change)
    {
        await change.Confirm();
        await HostOf(change.Silo).WriteAsync(HostFiles.Pending, null);
        Report(change.Silo, "done.");
    }
}
