using Grid.Client.Security;
using Grid.Server.Configuration;
using Grid.Server.Installation.Hosts;

namespace Grid.Server.Installation.Rollouts;

/// <summary>Plans <c>grid cluster apply</c>: compares the directory's settings with those of each silo, and validates the changes.</summary>
/// <param name="rollout">The rollout.</param>
/// <param name="edits">The values to set in every silo's file. Null selects the default.</param>
/// <param name="overwrites">Whether to discard edits that were made on a host.</param>
internal sealed class SettingsRollout(Rollout rollout, IReadOnlyDictionary<string, string?> edits, bool overwrites)
{
    public const string SeedsKey = "Clustering:Silos";

    private const string InstallationKey = "Grid:Installation";
    private const string KeyspacePrefix = "Grid:Keyspaces:";
    private const string NewCluster = "Restore a backup into a new cluster instead.";
    private const string NewSilo = "The silo would lose its data or its clients. Change it manually while the silo is stopped.";

    private static readonly Dictionary<string, string> FixedKeys = new(StringComparer.OrdinalIgnoreCase)
    {
        ["Grid:ShardCount"] = NewCluster,
        ["Silo:ClusterId"] = NewCluster,
        ["Silo:ServiceId"] = NewCluster,
        ["Silo:Name"] = NewSilo,
        ["Silo:SiloPort"] = NewSilo,
        ["Silo:GatewayPort"] = NewSilo,
        ["Grid:DataDirectory"] = NewSilo,
    };

    /// <summary>Returns the changes, after every host has accepted its own. No silo is affected yet.</summary>
    public async Task<List<SiloChange>> PlanAsync()
    {
        foreach (string key in edits.Keys)
        {
            if (key.Equals("Silo:Address", StringComparison.OrdinalIgnoreCase))
                throw Invalid($"{key} must differ between silos. Edit the file of one silo instead.");
            if (rollout.Cluster.Silos.All(silo => silo.Settings[key] is null))
                ExpectKnown(key);
        }

        List<SiloChange> changes = [];
        foreach (PlannedSilo silo in rollout.Cluster.Silos)
        {
            if (await PlanAsync(silo, rollout.HostOf(silo)) is { } change)
                changes.Add(change);
            else
                rollout.Report(silo, "up to date.");
        }

        return changes;
    }

    private static Setting? Find(string key) => key.StartsWith(KeyspacePrefix, StringComparison.OrdinalIgnoreCase)
        ? SettingsCatalog.Keyspaces.Settings.FirstOrDefault(setting => key.EndsWith($":{setting.Name}", StringComparison.OrdinalIgnoreCase))
        : SettingsCatalog.Find(key);

    /// <summary>A silo only warns about an unknown key, so a misspelled one would restart the cluster for nothing.</summary>
    private static void ExpectKnown(string key)
    {
        bool isForeign = SettingsCatalog.ForeignSections.Any(section => key.StartsWith($"{section}:", StringComparison.OrdinalIgnoreCase));
        if (Find(key) is null && !isForeign && key != "$schema")
            throw Invalid($"{key} is not a setting. 'grid config reference' lists them.");
    }

    /// <summary>The seeds matter only to a silo that starts.</summary>
    private static bool NeedsRestart(string key) => Find(key) is null or { AtStart: true, Key: not SeedsKey } or { Name: "SingleShard" };

    private static CommandException Invalid(string message) => new(ExitCode.Usage, message);

    private static async Task<SettingsText?> ReadAsync(PlannedSilo silo, ISiloHost host, string file) =>
        await host.ReadAsync(file) is { } text ? new SettingsText(text, $"{file} on {silo.Host}") : null;

    private async Task<SiloChange?> PlanAsync(PlannedSilo silo, ISiloHost host)
    {
        SettingsText desired = edits.Aggregate(silo.Settings, static (text, edit) => text.With(edit.Key, edit.Value));
        SettingsText installed = await ReadAsync(silo, host, ServerConfiguration.FileName)
            ?? throw Invalid($"{silo.Host} has no silo. Run 'grid cluster add {silo.Host}', or the start script of a new cluster.");
        SettingsText? applied = await ReadAsync(silo, host, HostFiles.Applied);
        bool isPending = await host.ReadAsync(HostFiles.Pending) is not null;
        bool isKnown = applied is not null && !isPending;
        string[] keys = [.. desired.DifferencesFrom(installed).Union(desired.DifferencesFrom(applied ?? installed))];
        if (keys.Length == 0 && isKnown)
            return null;

        // A silo on this machine reads the directory's own file, which already has the user's edits.
        SettingsText current = rollout.Cluster.Runner == SiloRunner.Systemd ? installed : applied ?? installed;
        foreach (string key in keys)
        {
            if (key.Equals(InstallationKey, StringComparison.OrdinalIgnoreCase)
                && ClusterIdentity.Differ(desired[key] ?? "", current[key] ?? ""))
            {
                throw Invalid($"{key} is '{current[key]}' on {silo.Host}, and silos with different names cannot connect. Clear it first.");
            }

            if (FixedKeys.TryGetValue(key, out string? advice) && desired.ValueOrDefault(key) != current.ValueOrDefault(key))
                throw Invalid($"{key} is '{current.ValueOrDefault(key)}' on {silo.Host}, and this command cannot change it. {advice}");
            if (desired[key] is not null && current[key] is null)
                ExpectKnown(key);
        }

        if (!isPending && !overwrites)
            ExpectNoHostEdits(silo, desired, installed, applied);
        await host.CheckAsync(desired.Text);
        bool restarts = !isKnown || keys.Any(NeedsRestart);
        string subject = keys.Length > 0 ? string.Join(", ", keys) : "unconfirmed settings";
        rollout.Report(silo, $"will apply {subject} {(restarts ? "with" : "without")} a restart.");
        return new SiloChange(silo, restarts)
        {
            Check = status => SettingsPreflight.Check(status, silo.Name, current, desired),
            AffectsMemory = SettingsPreflight.AffectsMemory(current, desired),
            Install = () =>
            {
                NewFiles.Replace(silo.SettingsFile, desired.Text);
                rollout.Cluster = ClusterDirectory.Read(rollout.Cluster.Root);
                rollout.Cluster.Save();
                return host.WriteAsync(ServerConfiguration.FileName, desired.Text);
            },
            Confirm = () => host.WriteAsync(HostFiles.Applied, desired.Text),
        };
    }

    private static void ExpectNoHostEdits(PlannedSilo silo, SettingsText desired, SettingsText installed, SettingsText? applied)
    {
        string[] lost = [.. installed.DifferencesFrom(silo.Settings)
            .Where(key => installed[key] != desired[key] && (applied is null || applied[key] != installed[key]))];
        if (lost.Length > 0)
        {
            throw Invalid($"the settings on {silo.Host} may have been edited there, and differ in {string.Join(", ", lost)}. Copy its " +
                $"values to {silo.SettingsFile}, or add --overwrite to discard them.");
        }
    }
}
