using Grid.Client;
using Grid.Node.Files;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>The frozen rules for <c>silo.AddGrid()</c> with the application's own clustering. Add nothing to them.</summary>
/// <remarks>Version 0.5.0 never read the sections of such a silo, so they must neither stop it nor change where it finds its data.</remarks>
internal static class ManualSilo
{
    public static HostSettings Read(IServiceProvider services, IConfiguration configuration)
    {
        SiloSetup setup = services.GetRequiredService<SiloSetup>();
        SectionReader reader = new(configuration);
        HostSettings settings = new EmbeddedSettings(configuration, reader) { IsManual = true }.Read(setup.HasWebTestServer);
        if (FindProblem(services, setup, settings, reader) is not { } problem)
            return settings;

        // The sections may belong to the application, which must still start unless they ask for a safeguard that its code lacks.
        IConfiguration empty = new ConfigurationBuilder().Build();
        IgnoredSections ignored = new(empty, new SafeguardCheck(configuration) { SectionsProblem = problem });
        ignored.Warnings.Add(
            $"The Grid and Silo sections are ignored, so only the options in code apply. Correct the configuration: {problem}");
        return new EmbeddedSettings(empty, ignored) { IsManual = true }.Read();
    }

    /// <summary>Applies the settings to options, except for those that a manual silo ignores.</summary>
    public static void Restrict(IServiceProvider services, object options, Action apply)
    {
        switch (services.GetRequiredService<SiloSetup>().IsManual ? options : null)
        {
            case ClusterOptions:
            case SiloOptions when services.GetRequiredService<HostSettings>().Silo.Name.Length == 0:
                break;
            case GridOptions grid:
                GridOptions defaults = grid.Copy();
                apply();
                grid.ShardCount = defaults.ShardCount;
                grid.RecordStorage = defaults.RecordStorage;
                break;
            case EndpointOptions { SiloPort: var port } endpoints:
                // The silo's folder in the data directory is named after its port.
                apply();
                if (endpoints.SiloPort != port && SettingsBinding.ApplyCode(services, new GridOptions()).DataDirectory.Length > 0)
                    endpoints.SiloPort = port;
                break;
            default:
                apply();
                break;
        }
    }

    public static IEnumerable<string> FindIgnoredKeys(HostSettings settings, GridOptions grid, ClusterOptions cluster, EndpointOptions own)
    {
        (string Key, object Configured, object Used, string Options)[] keys =
        [
            ("Grid:ShardCount", settings.Grid.ShardCount, grid.ShardCount, nameof(GridOptions)),
            ("Grid:RecordStorage", settings.Grid.RecordStorage, grid.RecordStorage, nameof(GridOptions)),
            ("Silo:ClusterId", settings.Silo.ClusterId, cluster.ClusterId, nameof(ClusterOptions)),
            ("Silo:ServiceId", settings.Silo.ServiceId, cluster.ServiceId, nameof(ClusterOptions)),
            ("Silo:SiloPort", settings.Silo.SiloPort, own.SiloPort, nameof(EndpointOptions)),
        ];
        return keys
            .Where(key => settings.Configuration[key.Key] is { Length: > 0 } && !key.Configured.Equals(key.Used))
            .Select(static key => $"{key.Key} is ignored, and the silo uses '{key.Used}'. With silo.AddGrid() and your own clustering, " +
                $"set it in code, in {key.Options}.");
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
