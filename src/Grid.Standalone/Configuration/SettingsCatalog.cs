using System.ComponentModel;
using System.Globalization;
using System.Reflection;
using Grid.Client;
using Grid.Silo;
using Grid.Silo.Hosting;

namespace Grid.Server.Configuration;

/// <summary>All settings by section. The reference, the schema and <c>grid config show</c> are generated from this catalog.</summary>
internal static class SettingsCatalog
{
    /// <summary>Sections that other components read. Their keys are not validated here.</summary>
    public static IReadOnlyList<string> ForeignSections { get; } = ["Logging"];

    public static IReadOnlyList<SettingsSection> Sections { get; } =
    [
        SettingsSection.Of(SiloSection.Section, new SiloSettings(), "The silo's identity, addresses and zone. Read at startup."),
        SettingsSection.Of(GridSecurityOptions.Section, new GridSecurityOptions(),
            "Encryption for connections between silos, client connections and the HTTP port. The grid command uses the same keys. Read at " +
            "startup; the referenced files are reloaded when they change."),
        SettingsSection.Of(ClusteringSettings.Section, new ClusteringSettings(),
            "Silo discovery and the store for cluster metadata. Read at startup."),
        SettingsSection.Of(GridConstants.ConfigurationSection, new GridOptions(),
            "Shards, copies, replication and rebalancing. A running silo applies changes to the file within about a second, except for " +
            "settings marked \"start\"."),
        SettingsSection.Of(TelemetrySettings.Section, new TelemetrySettings(),
            "Export of metrics, traces and logs. The standard OpenTelemetry variables (OTEL_*) take precedence. Read at startup."),
        SettingsSection.Of(AdminSettings.Section, new AdminSettings(), "The admin page, served on Silo:HttpPort. Read at startup."),
    ];

    /// <summary>The settings of one keyspace. NAME is a placeholder for the keyspace name.</summary>
    public static SettingsSection Keyspaces { get; } = SettingsSection.Of(
        $"{GridConstants.ConfigurationSection}:{nameof(GridOptions.Keyspaces)}:NAME",
        new KeyspaceLimits(),
        "Limits of the named keyspace. They apply only if the cluster stores no settings for it ('grid keyspace'). A running silo applies " +
            "changes to the file within about a second. Use the same values on all silos.");

    /// <summary>All settings except those of keyspaces, in documentation order.</summary>
    public static IEnumerable<Setting> All => Sections.SelectMany(section => section.Settings);

    public static Setting? Find(string key) => All.FirstOrDefault(setting => setting.Key.Equals(key, StringComparison.OrdinalIgnoreCase));
}

/// <summary>A configuration section.</summary>
internal sealed record SettingsSection(string Name, string About, IReadOnlyList<Setting> Settings)
{
    public static SettingsSection Of<T>(string name, T defaults, string about)
        where T : class
    {
        bool readOnce = typeof(T) != typeof(GridOptions) && typeof(T) != typeof(KeyspaceLimits);

        // Reflection lists inherited properties last, but they come first in the documentation.
        IEnumerable<Setting> settings =
            from property in typeof(T).GetProperties()
            where property.CanWrite
            let declaration = property.SetMethod!.GetBaseDefinition()
            orderby declaration.DeclaringType == typeof(T), declaration.MetadataToken
            select Setting.Of(name, property, defaults, readOnce);
        return new SettingsSection(name, about, [.. settings]);
    }
}

/// <summary>The metadata of a setting.</summary>
/// <param name="Key">The full key, <c>Section:Name</c>.</param>
/// <param name="Property">The declaring property, which provides the type and documentation.</param>
/// <param name="Default">The default value.</param>
/// <param name="Rule">The constraints on the value.</param>
/// <param name="AtStart">Whether a change requires a restart.</param>
internal sealed record Setting(string Key, PropertyInfo Property, object? Default, SettingAttribute Rule, bool AtStart)
{
    public string Name => Property.Name;

    public Type Type => Property.PropertyType;

    /// <summary>The default value as written in the configuration file.</summary>
    public string DefaultText => Text(Default);

    /// <summary>A description of the allowed values, or an empty string if any text is allowed.</summary>
    public string Values
    {
        get
        {
            if (Type.IsEnum)
                return string.Join(", ", Enum.GetNames(Type));
            if (Type == typeof(bool))
                return "true, false";
            if (Type == typeof(string))
                return Rule.Required ? "not empty" : Rule.Amount ? "such as 8GiB or 80%" : "";
            string least = Rule.NotBelow.Length > 0 ? Rule.NotBelow : Number(Rule.Least);
            string most = Rule.NotAbove.Length > 0 ? Rule.NotAbove : Number(Rule.Most);
            string range = (Rule.Least, Rule.Most, Rule.NotBelow) switch
            {
                (long.MinValue, long.MaxValue, "") => "",
                (_, long.MaxValue, _) => $"{least} or more",
                _ => $"{least} to {most}",
            };
            return Rule.OrZero ? $"0, {range}" : range;
        }
    }

    public static Setting Of(string section, PropertyInfo property, object defaults, bool readOnce)
    {
        // The client library cannot reference SettingAttribute, so it marks passwords with the .NET attribute.
        SettingAttribute rule = property.GetCustomAttribute<SettingAttribute>() ?? new SettingAttribute { Secret = property.IsDefined(typeof(PasswordPropertyTextAttribute)) };
        return new Setting($"{section}:{property.Name}", property, property.GetValue(defaults), rule, readOnce || rule.FixedBecause.Length > 0);
    }

    /// <summary>Formats a value as written in the configuration file.</summary>
    public static string Text(object? value) => value switch
    {
        null => "",
        bool flag => flag ? "true" : "false",
        IFormattable number => number.ToString(null, CultureInfo.InvariantCulture),
        _ => value.ToString() ?? "",
    };

    /// <summary>Formats a number, using binary units for byte counts that are exact multiples of one.</summary>
    public string Number(long value)
    {
        string plain = value.ToString("N0", CultureInfo.InvariantCulture);
        if (!Name.Contains("Bytes", StringComparison.Ordinal) || value < 1024)
            return value < 10_000 || Name.EndsWith("Port", StringComparison.Ordinal) ? value.ToString(CultureInfo.InvariantCulture) : plain;
        string[] units = ["KiB", "MiB", "GiB", "TiB"];
        int unit = -1;
        while (value >= 1024 && value % 1024 == 0 && unit < units.Length - 1)
        {
            value /= 1024;
            unit++;
        }

        return unit < 0 ? plain : $"{value} {units[unit]}";
    }
}
