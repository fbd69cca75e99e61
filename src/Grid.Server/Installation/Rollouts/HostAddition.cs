using System.Net;
using Grid.Client.Contracts.Operator;
using Grid.Node.Files;
using Grid.Server.Certificates;
using Grid.Server.Configuration;

namespace Grid.Server.Installation.Rollouts;

/// <summary><c>grid cluster add</c>: creates a silo from the files of a running one. It also works while another silo is down.</summary>
internal sealed class HostAddition(Rollout rollout, Func<string, IPAddress?> resolve)
{
    private const string ZoneKey = "Silo:Zone";

    private ClusterDirectory Cluster => rollout.Cluster;

    public async Task RunAsync(string host, string? zone)
    {
        ClusterStatus status = await rollout.Control.GetStatusAsync();
        PlannedSilo[] running = [.. Cluster.Silos.Where(silo => silo.Host != host && RolloutHealth.Find(status, silo.Name) is not null)];
        if (running is not [PlannedSilo model, ..])
            throw new CommandException(ExitCode.Failed, $"no silo of {Cluster.Root} is a member of the running cluster.");
        PlannedSilo? listed = Cluster.Silos.FirstOrDefault(silo => silo.Host == host);
        PlannedSilo added = listed ?? await CreateAsync(host, zone, model);
        if (zone is not null && added.Settings[ZoneKey] != zone)
            throw Invalid($"{host} already has another zone. Edit {added.SettingsFile}, and run 'grid cluster apply'.");

        rollout.Cluster = ClusterDirectory.Read(Cluster.Root);
        Cluster.Save();
        Cluster.UpdateClients();
        bool isNew = RolloutHealth.Find(status, added.Name) is null;
        if (isNew)
        {
            rollout.Report(added, $"installing, with the program and settings of {model.Host}.");
            if (listed is not null)
                await rollout.HostOf(added).PrepareAsync(model);
            await rollout.HostOf(added).StartAsync();
        }

        string[] expected = [added.Name, .. running.Select(static silo => silo.Name)];
        await rollout.WaitAsync(added, now => RolloutHealth.CheckSettled(now, expected), isStarting: isNew);
        rollout.Report(added, $"in the cluster. The gateways are now {Cluster.Gateways}.");
    }

    private static CommandException Invalid(string message) => new(ExitCode.Usage, message);

    private async Task<PlannedSilo> CreateAsync(string host, string? zone, PlannedSilo model)
    {
        if (zone is null && !string.IsNullOrEmpty(model.Settings[ZoneKey]))
            throw Invalid($"the other silos have zones. Specify the zone of {host} with --zone.");
        string name = ClusterPlan.FolderOf(host);
        SettingsText settings = (await DeriveSettingsAsync(host, model)).With(ZoneKey, zone);
        PlannedSilo silo = new(host, Cluster.PathOf(ClusterDirectory.SilosFolder, name), settings);

        // This also keeps a misspelled or unreachable host out of the directory.
        if (await rollout.HostOf(silo).ReadAsync(ServerConfiguration.FileName) is not null)
            throw Invalid($"{host} already has a silo that {Cluster.Root} does not list. Stop it, and delete /etc/grid and /opt/grid there.");
        CertificateDirectory authority = new(Cluster.PathOf(ClusterFiles.Certificates), rollout.Time);
        authority.Renew("silo", ClusterFiles.CertificateDays, addedHost: host);

        // The silo appears in the directory with all of its files, and only after its host has accepted them.
        string draft = Cluster.PathOf($".new-{name}");
        NewFiles.Replace(Path.Combine(draft, ServerConfiguration.FileName), settings.Text);
        Copy(authority.Location, "silo.crt");
        Copy(authority.Location, "silo.key");
        Copy(model.Folder, "ca.crt");
        if (Cluster.Runner == SiloRunner.Systemd)
            Copy(model.Folder, ServiceFiles.UnitName);
        else
            PrivateFiles.CreateDirectory(Cluster.PathOf("data", name));
        rollout.Report(silo, "checking.");
        await rollout.HostOf(silo with { Folder = draft }).PrepareAsync(model);
        Directory.Move(draft, silo.Folder);
        return silo;

        void Copy(string folder, string file) => NewFiles.Replace(Path.Combine(draft, file), File.ReadAllText(Path.Combine(folder, file)));
    }

    /// <summary>Starts from the model's installed settings, because those in the directory can have edits that are not applied.</summary>
    private async Task<SettingsText> DeriveSettingsAsync(string host, PlannedSilo model)
    {
        string[] hosts = [.. Cluster.Silos.Select(static silo => silo.Host), host];
        bool isOnOneMachine = ClusterPlan.CheckHosts(hosts, Cluster.Runner, resolve, warnings: []);
        string installed = await rollout.HostOf(model).ReadAsync(ServerConfiguration.FileName) ?? model.Settings.Text;
        SettingsText settings = new SettingsText(installed, $"the settings of {model.Host}").With("Silo:Name", host).With("Silo:Address", host);
        foreach (string key in (string[])["Silo:HttpAddress", "Grid:RespAdvertisedHost"])
        {
            if (IsOfOneMachine(settings[key]))
                settings = settings.With(key, host);
        }

        bool sharesAddresses = isOnOneMachine && Cluster.Runner != SiloRunner.Compose;
        if (settings["Grid:RespAddress"] is { } address && (sharesAddresses || IsOfOneMachine(address)))
            settings = settings.With("Grid:RespAddress", resolve(host)?.ToString() ?? throw Invalid($"{host} cannot be resolved."));
        if (isOnOneMachine && model.Ports.Http != 0)
            settings = settings.With("Silo:HttpPort", Setting.Text(Cluster.Silos.Max(static silo => silo.Ports.Http) + 1));
        return Cluster.Runner == SiloRunner.Script
            ? settings.With("Grid:DataDirectory", Cluster.PathOf("data", ClusterPlan.FolderOf(host)))
            : settings;

        static bool IsOfOneMachine(string? address) => address is not (null or "" or "0.0.0.0" or "::" or "127.0.0.1" or "::1" or "localhost");
    }
}
