using System.Reflection;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Hosting;

/// <summary>Applies a reloaded <c>Grid</c> section to the running silo, for both <c>AddGrid()</c> and <c>grid serve</c>.</summary>
/// <remarks>Not thread-safe.</remarks>
/// <param name="settings">The silo's settings.</param>
/// <param name="factory">Combines the section with the settings in an application's code, or null if the host has none.</param>
internal sealed class SettingsReload(GridSettings settings, IOptionsFactory<GridOptions>? factory = null)
{
    private static readonly PropertyInfo[] Properties = typeof(GridOptions).GetProperties();

    private GridOptions _applied = settings.Current;

    /// <summary>Reads and applies the section. If the reader has errors afterward, the silo has kept its settings.</summary>
    /// <returns>The names of the settings that were changed.</returns>
    /// <exception cref="AggregateException">The settings were changed, but a component of the silo failed to apply them.</exception>
    public string[] Apply(SectionReader reader)
    {
        if (Read(reader) is not { } next)
            return [];
        if (reader.Safeguards.Check(new AppliedSettings(next)) is { } weaker)
        {
            reader.Errors.Add(weaker);
            return [];
        }

        string[] changed = [.. Properties.Where(HasChanged).Select(static property => property.Name)];

        // An application reloads for its other sections too, which must not undo its calls of GridSettings.Change.
        if (changed.Length == 0 && factory is not null)
            return [];
        reader.Errors.AddRange(settings.Replace(next));
        if (reader.Errors.Count > 0)
            return [];
        _applied = next;
        return changed;

        bool HasChanged(PropertyInfo property) => !Equals(next.ValueOf(property), _applied.ValueOf(property));
    }

    private GridOptions? Read(SectionReader reader)
    {
        GridOptions section = reader.Read(GridConstants.ConfigurationSection, new GridOptions());
        if (reader.Errors.Count > 0)
            return null;
        try
        {
            return factory?.Create(Options.DefaultName) ?? section;
        }
        catch (OptionsValidationException invalid)
        {
            reader.Errors.AddRange(invalid.Failures);
            return null;
        }
    }
}
