using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;

namespace Grid.Server.Configuration;

/// <summary>
/// Reads the server configuration. Messages about unknown keys and invalid values include the source and a suggested spelling.
/// </summary>
internal sealed class SettingsReader(ServerConfiguration configuration) : SectionReader(configuration.Root)
{
    /// <summary>The top-level key that points editors to the JSON schema.</summary>
    private const string SchemaKey = "$schema";

    /// <summary>Without these keys, a silo would run alone or keep the cluster metadata elsewhere.</summary>
    private static readonly string[] ClusteringSafeguards =
    [
        nameof(ClusteringSettings.Provider), nameof(ClusteringSettings.Silos), nameof(ClusteringSettings.FirstSilo),
        nameof(ClusteringSettings.Voters), nameof(ClusteringSettings.ConnectionString),
    ];

    private readonly HashSet<string> _sections = new(StringComparer.OrdinalIgnoreCase);

    /// <inheritdoc/>
    public override SafeguardCheck Safeguards => configuration.IsApplication ? base.Safeguards : new(configuration.Root)
    {
        OwnsAllKeys = true,
        Safeguards = [.. Safeguard.Common, .. ClusteringSafeguards.Select(OfClustering)],

        // The zone and the address in such a variable can be those of an application's silo.
        Unread =
            from one in ForgottenPrefixes()
            where ConfigurationPath.GetParentPath(one.Key) != SiloSection.Section
            select ($"Environment variable {one.Variable}", one.Key, Environment.GetEnvironmentVariable(one.Variable) ?? ""),
    };

    /// <summary>Marks a section as known so that it causes no warning.</summary>
    public void Know(string section) => _sections.Add(section);

    /// <inheritdoc/>
    public override T Read<T>(string section, T target)
    {
        Know(section);
        IConfigurationSection settings = configuration.Root.GetSection(section);
        if (!string.IsNullOrEmpty(settings.Value))
            Errors.Add($"{section} is '{settings.Value}'; expected a JSON object with keys{From(settings)}.");
        return base.Read(section, target);
    }

    /// <summary>Warns about unknown top-level sections and about environment variables that lack the prefix.</summary>
    public void CheckSections()
    {
        foreach (IConfigurationSection section in configuration.Root.GetChildren().Where(section => section.Key != SchemaKey && !_sections.Contains(section.Key)))
        {
            string? suggestion = section.Value is not null ? SettingsCatalog.All.Where(setting => setting.Name.Equals(section.Key, StringComparison.OrdinalIgnoreCase)).Select(setting => setting.Key).FirstOrDefault() : null;
            string hint = suggestion is null ? Suggest(section.Key, _sections, "") : $" Did you mean {suggestion}?";
            Warnings.Add($"{section.Key} is not a known section and has no effect{From(section)}.{hint}");
        }

        foreach ((string variable, string key) in ForgottenPrefixes())
            Warnings.Add($"Environment variable {variable} has no effect. Did you mean {configuration.VariableOf(key)}?");
    }

    /// <summary>Describes the source of a value, unless it is the configuration file.</summary>
    protected override string From(IConfigurationSection entry) =>
        configuration.OriginOf(Leaf(entry).Path) is { Kind: OriginKind.Environment or OriginKind.CommandLine } origin ? $" (from {origin})" : "";

    protected override string DescribeUnknown(string section, IConfigurationSection entry, IEnumerable<string> known) =>
        $"{section}:{entry.Key} is not a known key and has no effect{From(entry)}.{Suggest(entry.Key, known, section + ":")}";

    private static IConfigurationSection Leaf(IConfigurationSection section) => section.Value is null && section.GetChildren().FirstOrDefault() is { } child ? Leaf(child) : section;

    private Safeguard OfClustering(string name) => new(ClusteringSettings.Section, name, (value, _) =>
        !value.Equals(configuration.Root[$"{ClusteringSettings.Section}:{name}"], StringComparison.OrdinalIgnoreCase));

    /// <summary>Returns each environment variable that would be a setting if it had the correct prefix.</summary>
    private static IEnumerable<(string Variable, string Key)> ForgottenPrefixes()
    {
        IEnumerable<string> variables = Environment.GetEnvironmentVariables().Keys.Cast<string>().Where(name => !name.StartsWith(ServerConfiguration.EnvironmentPrefix, StringComparison.OrdinalIgnoreCase));
        foreach (string variable in variables.Order(StringComparer.Ordinal))
        {
            string name = variable.StartsWith("GRID_", StringComparison.OrdinalIgnoreCase) ? variable["GRID_".Length..] : variable;
            if (SettingsCatalog.Find(name.Replace("__", ":", StringComparison.Ordinal)) is { } setting)
                yield return (variable, setting.Key);
        }
    }

    private static string Suggest(string unknown, IEnumerable<string> known, string prefix) => Spelling.Nearest(unknown, known) is { } near ? $" Did you mean {prefix}{near}?" : "";
}
