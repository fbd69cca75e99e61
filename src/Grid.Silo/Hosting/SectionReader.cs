using System.ComponentModel;
using System.Globalization;
using System.Reflection;
using Microsoft.Extensions.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Binds configuration sections to objects. Reports every invalid value with its key instead of stopping at the first.</summary>
internal class SectionReader(IConfiguration configuration)
{
    /// <summary>One sentence for each invalid value.</summary>
    public List<string> Errors { get; } = [];

    /// <summary>One sentence for each unknown key.</summary>
    public List<string> Warnings { get; } = [];

    /// <summary>The check of the keys that this reader does not apply.</summary>
    public virtual SafeguardCheck Safeguards => new(configuration);

    /// <summary>Binds a section to <paramref name="target"/> and validates the ranges. Does nothing if the section is empty.</summary>
    public virtual T Read<T>(string section, T target)
        where T : class =>
        configuration.GetSection(section).GetChildren().ToArray() is { Length: > 0 } entries ? Set(section, entries, target) : target;

    /// <summary>Returns the source of a value in parentheses, for use in messages.</summary>
    protected virtual string From(IConfigurationSection entry) => "";

    /// <summary>Returns the warning for an unknown key.</summary>
    protected virtual string DescribeUnknown(string section, IConfigurationSection entry, IEnumerable<string> known) => $"{section}:{entry.Key} is not a Grid setting and has no effect.";

    private T Set<T>(string section, IEnumerable<IConfigurationSection> entries, T target)
        where T : class
    {
        Dictionary<string, PropertyInfo> properties = typeof(T).GetProperties().Where(static property => property.CanWrite).ToDictionary(static property => property.Name, StringComparer.OrdinalIgnoreCase);
        foreach (IConfigurationSection entry in entries)
        {
            if (KeyspaceSection.Is(entry, target))
                SetKeyspaces(entry, (GridOptions)(object)target);
            else if (!properties.TryGetValue(entry.Key, out PropertyInfo? property))
                Warnings.Add(DescribeUnknown(section, entry, properties.Keys));
            else if (entry.Value is not { } text)
                Errors.Add($"{section}:{property.Name} must be a single value, not a section{From(entry)}.{NullHint(entry)}");
            else if (TryConvert(IsPassword(property) ? text : text.Trim(), property.PropertyType) is { } value)
                property.SetValue(target, value);
            else
                Errors.Add($"{section}:{property.Name} is '{text}'; {Expected(property.PropertyType)} is expected{From(entry)}.");
        }

        Errors.AddRange(SettingRules.Check(section, target));
        return target;
    }

    private void SetKeyspaces(IConfigurationSection section, GridOptions grid)
    {
        foreach ((string name, IReadOnlyList<IConfigurationSection> settings) in KeyspaceSection.Of(section, Errors))
            grid.Keyspaces[name] = Set($"{section.Path}:{name}", settings, new KeyspaceLimits());
    }

    /// <summary>A .NET host cannot distinguish <c>null</c> in a JSON file from an empty section.</summary>
    private static string NullHint(IConfigurationSection entry) => entry.GetChildren().Any() ? "" : " If it is null, remove the key.";

    /// <summary>Spaces are part of a password.</summary>
    private static bool IsPassword(PropertyInfo property) => property.IsDefined(typeof(PasswordPropertyTextAttribute));

    private static object? TryConvert(string text, Type type)
    {
        if (type == typeof(string))
            return text;
        if (type == typeof(int))
            return int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out int number) ? number : null;
        if (type == typeof(long))
            return long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long large) ? large : null;
        if (type == typeof(bool))
            return bool.TryParse(text, out bool flag) ? flag : null;
        return type.IsEnum && Enum.GetNames(type).FirstOrDefault(name => name.Equals(text, StringComparison.OrdinalIgnoreCase)) is { } known ? Enum.Parse(type, known) : null;
    }

    private static string Expected(Type type) =>
        type.IsEnum ? $"one of {string.Join(", ", Enum.GetNames(type))}" : type == typeof(bool) ? "true or false" : "a whole number";
}
