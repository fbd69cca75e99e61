using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Server.Stores;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;
using Npgsql;

namespace Grid.Server.Configuration;

/// <summary>The effective value of a setting.</summary>
/// <param name="Key">The full key.</param>
/// <param name="Value">The value as text, with secrets masked.</param>
/// <param name="Source">The source of the value.</param>
internal sealed record EffectiveSetting(string Key, string Value, string Source);

/// <summary>Lists the effective value and source of each setting.</summary>
internal static class EffectiveSettings
{
    private const string Mask = SecretText.Hidden;

    /// <summary>Returns all known keys. Unknown keys are omitted because their values may contain secrets.</summary>
    public static IEnumerable<EffectiveSetting> Of(ServerConfiguration configuration) =>
        Read(configuration).Select(static setting => setting with { Value = SecretText.Mask(setting.Value) });

    private static IEnumerable<EffectiveSetting> Read(ServerConfiguration configuration)
    {
        ClusteringProvider provider = Enum.TryParse(configuration.Root[$"{ClusteringSettings.Section}:{nameof(ClusteringSettings.Provider)}"], ignoreCase: true, out ClusteringProvider named) ? named : default;
        GridOptions defaults = new() { IsEmbedded = configuration.IsApplication };
        GridOptions grid = new SettingsReader(configuration).Read(GridConstants.ConfigurationSection, defaults);
        foreach (Setting setting in configuration.IsApplication ? OfApplication(configuration) : SettingsCatalog.All)
        {
            bool isOmittedGridSetting = setting.Property.DeclaringType == typeof(GridOptions) && configuration.Omits(setting.Key);
            if (isOmittedGridSetting && setting.Property.GetValue(grid) is var selected && !Equals(selected, setting.Default))
            {
                yield return new EffectiveSetting(setting.Key, Setting.Text(selected), $"profile {grid.Profile}");
                continue;
            }

            string value = configuration.Root[setting.Key] ?? setting.DefaultText;

            // Almost any word parses as a Redis host name, so only connection string settings are parsed.
            bool isConnection = setting.Name.EndsWith(nameof(ClusteringSettings.ConnectionString), StringComparison.Ordinal);
            ClusteringProvider syntax = isConnection ? ServerSettings.Decide(provider, value) : ClusteringProvider.Development;
            string shown = setting.Rule.Secret ? Hide(value, syntax)
                : IsMissingSecretFile(setting, value, configuration) ? Mask
                : value;
            yield return new EffectiveSetting(setting.Key, shown, configuration.OriginOf(setting.Key).ToString());
        }

        // A connection string that Grid cannot parse may be meant for another service and contain a password.
        string connectionKey = $"ConnectionStrings:{ConnectionText.NameIn(configuration.Root)}";
        if (configuration.Root[connectionKey] is { } connection)
        {
            _ = ConnectionText.Parse(connection, forSilo: true, out string? problem);
            string shown = problem is null ? connection : Mask;
            yield return new EffectiveSetting(connectionKey, shown, configuration.OriginOf(connectionKey).ToString());
        }

        string[] asWritten = [$"{GridConstants.ConfigurationSection}:{nameof(GridOptions.Keyspaces)}", .. SettingsCatalog.ForeignSections];
        foreach (string section in asWritten)
        {
            foreach ((string key, string? value) in configuration.Root.GetSection(section).AsEnumerable().Where(pair => pair.Value is not null).OrderBy(pair => pair.Key, StringComparer.OrdinalIgnoreCase))
                yield return new EffectiveSetting(key, value!, configuration.OriginOf(key).ToString());
        }
    }

    /// <summary>Masks the passwords in a connection string, or the entire value of any other secret.</summary>
    internal static string Hide(string value, ClusteringProvider provider)
    {
        if (value.Length == 0)
            return "";
        switch (provider)
        {
            case ClusteringProvider.Redis when RedisStore.TryParse(value) is { } redis:
                redis.Password = string.IsNullOrEmpty(redis.Password) ? redis.Password : Mask;
                return redis.ToString(includePassword: true);
            case ClusteringProvider.PostgreSql when PostgreSqlStore.TryParse(value) is not null:
                NpgsqlConnectionStringBuilder postgres = new(value);
                postgres.Password = string.IsNullOrEmpty(postgres.Password) ? null : Mask;
                postgres.SslPassword = string.IsNullOrEmpty(postgres.SslPassword) ? null : Mask;
                return postgres.ConnectionString;
            default:
                return Mask;
        }
    }

    /// <summary>Such a value may be the secret itself.</summary>
    private static bool IsMissingSecretFile(Setting setting, string value, ServerConfiguration configuration) =>
        setting.Property.DeclaringType == typeof(GridSecurityOptions)
        && setting.Name is nameof(GridSecurityOptions.Key) or nameof(GridSecurityOptions.TokenFile)
        && value.Length > 0 && !File.Exists(configuration.Locate(value));

    private static IEnumerable<Setting> OfApplication(ServerConfiguration configuration) =>
    [
        .. SettingsSection.Of(SiloSection.Section, new EmbeddedSiloSection(), "").Settings,
        .. SettingsCatalog.All.Where(static setting => setting.Property.DeclaringType == typeof(GridOptions)),
        .. SettingsSection.Of(SecuritySection.NameIn(configuration.Root), new GridSecurityOptions(), "").Settings,
    ];
}
