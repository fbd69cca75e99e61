using Grid.Client;
using Grid.Node.Files;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Hosting;

/// <summary>Selects the configuration that applies to an application's silo.</summary>
internal static class SettingsSource
{
    public static HostSettings Read(IServiceProvider services)
    {
        SiloSetup setup = services.GetRequiredService<SiloSetup>();
        IConfiguration configuration = services.GetService<IConfiguration>() ?? new ConfigurationBuilder().Build();
        SectionReader reader = new(configuration);
        HostSettings settings = new EmbeddedSettings(configuration, reader) { IsManual = setup.IsManual }.Read(setup.HasWebTestServer);
        if (!setup.IsManual || FindProblem(services, setup, settings, reader) is not { } problem)
            return settings;

        // Up to version 0.5.0, such a silo never read the sections. They may belong to the application, which must still start
        // unless they ask for a safeguard that its code does not provide.
        IConfiguration empty = new ConfigurationBuilder().Build();
        IgnoredSections ignored = new(empty, new SafeguardCheck(configuration) { SectionsProblem = problem });
        ignored.Warnings.Add(
            $"The Grid and Silo sections are ignored, so only the options in code apply. Correct the configuration: {problem}");
        return new EmbeddedSettings(empty, ignored) { IsManual = true }.Read();
    }

    private static string? FindProblem(IServiceProvider services, SiloSetup setup, HostSettings settings, SectionReader reader)
    {
        if (reader.Errors.Count > 0)
            return string.Join(' ', reader.Errors);
        if (!settings.Configuration.GetSection(GridConstants.ConfigurationSection).Exists())
            return null;
        GridOptions combined = SettingsBinding.ApplyCode(services, settings.Grid.Copy());
        if (new GridOptionsValidator().Validate(null, combined).FailureMessage is { } conflict)
            return conflict;
        string directory = settings.Grid.DataDirectory;
        if (directory.Length > 0 && directory == combined.DataDirectory && WhyNotCreated(directory) is { } reason)
            return $"Grid:DataDirectory cannot be created: {reason}";
        if (settings.Grid.Profile != GridProfile.Production)
            return null;
        GridSecurityOptions security = services.GetRequiredService<IOptions<GridSecurityOptions>>().Value;
        ProductionRequirements requirements =
            settings.RequirementsWith(security, usesEmbeddedStore: false, setup.UsesDevelopmentClustering);
        return (requirements with
        {
            Grid = combined,
            Seeds = setup.UsesEmbeddedStore ? SettingsBinding.ApplyCode(services, new EmbeddedClusteringOptions()).Parse() : null,
            Address = null,
        }).Check();
    }

    /// <summary>A directory that exists may hold data, so any other problem with it fails the startup.</summary>
    private static string? WhyNotCreated(string directory)
    {
        try
        {
            PrivateFiles.CreateDirectory(directory);
            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return failure.Message;
        }
    }

    private sealed class IgnoredSections(IConfiguration empty, SafeguardCheck original) : SectionReader(empty)
    {
        public override SafeguardCheck Safeguards => original;
    }
}
