using System.Reflection;
using Microsoft.Extensions.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Finds the keys that contradict an option that the application has set before it added Grid.</summary>
/// <remarks>Either value may be the intended one, so the startup fails. An option counts as set if it differs from its default.</remarks>
internal static class Contradictions
{
    /// <summary>Returns the error for a key, or null if its value can replace the earlier one. It omits the values.</summary>
    public static string? Find(string key, object? unset, object? earlier, object? configured) =>
        Equals(earlier, unset) || Equals(earlier, configured)
            ? null
            : $"{key} differs from the value that the application sets before AddGrid(). Remove one of them. To override the " +
                "configuration, set the option in or after that call.";

    /// <summary>Returns an error for each key of the <c>Grid</c> section that contradicts the earlier options.</summary>
    /// <param name="configuration">The application's configuration.</param>
    /// <param name="earlier">The options before the section was applied.</param>
    /// <param name="configured">The options afterward.</param>
    public static IEnumerable<string> Find(IConfiguration configuration, GridOptions earlier, GridOptions configured)
    {
        const string Section = GridConstants.ConfigurationSection;
        GridOptions unset = new() { IsEmbedded = earlier.IsEmbedded, Profile = earlier.Profile };
        IEnumerable<string?> settings =
            from setting in typeof(GridOptions).GetProperties()
            let key = $"{Section}:{setting.Name}"
            where configuration[key] is not null
            select Find(key, DefaultOf(setting), setting.GetValue(earlier), setting.GetValue(configured));
        IEnumerable<string?> keyspaces =
            from keyspace in earlier.Keyspaces
            let key = $"{Section}:{nameof(GridOptions.Keyspaces)}:{keyspace.Key}"
            select Find(key, null, keyspace.Value.ToSettings(), configured.Keyspaces[keyspace.Key].ToSettings());
        return settings.Concat(keyspaces).OfType<string>();

        object? DefaultOf(PropertyInfo setting) => setting.Name == nameof(GridOptions.Profile) ? GridProfile.None : setting.GetValue(unset);
    }
}
