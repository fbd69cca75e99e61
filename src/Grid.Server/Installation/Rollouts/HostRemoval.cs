using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Node.Files;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Grid.Server.Installation.Hosts;
using Grid.Silo.Operators;

namespace Grid.Server.Installation.Rollouts;

/// <summary><c>grid cluster remove</c>: drains a silo, uninstalls it, and removes it from the settings of the others.</summary>
internal sealed class HostRemoval(Rollout rollout)
{
    private ClusterDirectory Cluster => rollout.Cluster;

    /// <summary>Removes a host.</summary>
    /// <param name="host">The host.</param>
    /// <param name="isLost">Whether the host is gone, and must not be contacted.</param>
    public async Task RunAsync(string host, bool isLost)
    {
        string archive = Cluster.PathOf("removed", ClusterPlan.FolderOf(host));
        if (Cluster.Silos.FirstOrDefault(silo => silo.Host == host) is { } removed)
        {
            await StopAsync(removed, isLost);
            await ReplaceSeedsAsync(removed);
            PrivateFiles.CreateDirectory(archive);
            Directory.Move(removed.Folder, Path.Combine(archive, Setting.Text(Directory.GetFileSystemEntries(archive).Length + 1)));
            rollout.Cluster = ClusterDirectory.Read(Cluster.Root);
        }
        else if (!Directory.Exists(archive))
        {
            throw Invalid($"{host} is not in the cluster. The hosts are: {string.Join(", ", Cluster.Silos.Select(static silo => silo.Host))}.");
        }

        if (Cluster.Manifest.Backup is { } backup && backup.Host == host)
        {
            rollout.Cluster = Cluster.With(backup with { Host = Cluster.Silos[0].Host });
            rollout.Report(Cluster.Silos[0], $"takes over the backup to {backup.Location}. Backups on a disk of {host} stay there.");
        }

        Cluster.Save();
        Cluster.UpdateClients();
        rollout.Report($"{host}: removed, except for its data directory. The gateways are now {Cluster.Gateways}.");
    }

    private static CommandException Invalid(string message) => new(ExitCode.Usage, message);

    private async Task StopAsync(PlannedSilo silo, bool isLost)
    {
        string[] others = rollout.NamesExcept(silo);
        ClusterStatus status = await rollout.Control.GetStatusAsync();
        string? address = RolloutHealth.Find(status, silo.Name)?.Address;
        if (isLost && address is not null)
            throw Invalid($"{silo.Host} is still a member of the cluster. Omit --lost, or wait until it is declared dead.");

        // Several lost hosts must be removable one after the other.
        if (isLost)
            others = [.. others.Where(name => RolloutHealth.Find(status, name) is not null)];
        int required = Math.Max(ClusterPlan.MinHosts, status.Replicas + 1);
        if (others.Length < required)
            throw Invalid($"the cluster needs {required} silos, but only {others.Length} would remain. Run 'grid cluster add' first.");
        if (!isLost)
            await ExpectOwnHostAsync(silo);
        if (address is not null && !rollout.IsForced)
            UncheckedMemory.Warn(status, rollout.Warn);
        await rollout.ExpectSafeAsync(now => address is null ? Preflight.CheckMetadata(now) : Preflight.CheckDrain(now, [address]));
        if (address is not null)
        {
            if (!rollout.IsForced)
                await rollout.WaitAsync(silo, now => RolloutHealth.CheckSilos(now, others));
            rollout.Report(silo, "draining.");
            await rollout.Control.DrainAsync(address);
        }

        await rollout.WaitAsync(silo, now => AcceptsFewerCopies(now)
            ? RolloutHealth.CheckMovesEnded(now, address)
            : RolloutHealth.CheckCanStop(now, silo.Name, others, isPermanent: true));
        if (!isLost || Cluster.Runner != SiloRunner.Systemd)
            await rollout.HostOf(silo).UninstallAsync();
        await rollout.WaitAsync(silo, now => RolloutHealth.Find(now, silo.Name) is not null ? $"{silo.Name} is still a member"
            : AcceptsFewerCopies(now) ? null
            : RolloutHealth.CheckSettled(now, others));

        // The copies of a lost host are already gone, and those that don't fit on the others would be awaited forever.
        bool AcceptsFewerCopies(ClusterStatus now) => rollout.IsForced || (isLost && RolloutHealth.LacksMemoryForCopies(now));
    }

    /// <summary>A name can be reassigned to a machine of another cluster, whose silo must not be uninstalled.</summary>
    private async Task ExpectOwnHostAsync(PlannedSilo silo)
    {
        if (await rollout.IsForeignAsync(silo))
            throw Invalid($"the silo on {silo.Host} has another ca.crt than {silo.Folder}. If it belongs to another cluster, add --lost.");
    }

    /// <summary>Changes only the seeds in each file, so that other edits are neither applied nor lost.</summary>
    private async Task ReplaceSeedsAsync(PlannedSilo removed)
    {
        ClusterStatus status = await rollout.Control.GetStatusAsync();
        PlannedSilo[] remaining = [.. Cluster.Silos.Where(silo => silo != removed)];
        string seeds = string.Join(',', remaining.Select(static silo => new HostPort(silo.Host, silo.Ports.Silo)));
        foreach (PlannedSilo silo in remaining.Where(static silo => silo.Settings[SettingsRollout.SeedsKey] is not null))
        {
            NewFiles.Replace(silo.SettingsFile, SettingsText.Read(silo.SettingsFile).With(SettingsRollout.SeedsKey, seeds).Text);
            if (RolloutHealth.Find(status, silo.Name) is null)
                continue;
            ISiloHost host = rollout.HostOf(silo);
            foreach (string file in (string[])[ServerConfiguration.FileName, HostFiles.Applied])
            {
                if (await host.ReadAsync(file) is { } text)
                    await host.WriteAsync(file, new SettingsText(text, $"{file} on {silo.Host}").With(SettingsRollout.SeedsKey, seeds).Text);
            }
        }
    }
}
