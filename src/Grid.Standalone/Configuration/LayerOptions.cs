using System.CommandLine;

namespace Grid.Server.Configuration;

/// <summary>The options that let a command load the configuration in the same way as <c>serve</c>.</summary>
internal sealed class LayerOptions
{
    private readonly Option<string?> _config = new("--config")
    {
        Description = "The configuration file. Default: silo.json in the current directory, or else next to the executable.",
        HelpName = "FILE",
    };
    private readonly Option<string[]> _set = new("--set")
    {
        Description = "Override a setting, for example --set Grid:ShardCount=16. Equivalent to --Grid:ShardCount=16.",
        HelpName = "SECTION:KEY=VALUE",
    };

    private readonly Option<bool> _embedded = new("--embedded")
    {
        Description = "Read the settings of an application that calls AddGrid(). Implied by a --config file named appsettings*.json.",
    };

    /// <summary>Whether the command also accepts an application's settings.</summary>
    public bool AcceptsApplication { get; init; }

    public void AddTo(Command command)
    {
        if (AcceptsApplication)
            command.Add(_embedded);
        command.Add(_config);
        command.Add(_set);
        command.TreatUnmatchedTokensAsErrors = false;
    }

    /// <summary>Loads all layers. Values in <paramref name="more"/> take precedence.</summary>
    /// <exception cref="CommandException">The file is missing or is not valid JSON, or an argument is not a configuration key.</exception>
    public ServerConfiguration Load(ParseResult parsed, params IEnumerable<(string Key, string? Value)> more)
    {
        Dictionary<string, string?> overrides = Overrides.Parse(parsed.GetValue(_set) ?? [], parsed.UnmatchedTokens);
        foreach ((string key, string? value) in more.Where(pair => pair.Value is not null))
            overrides[key] = value;
        string? file = parsed.GetValue(_config);
        bool isApplication = AcceptsApplication && (parsed.GetValue(_embedded) || IsApplicationFile(file));
        return isApplication ? ServerConfiguration.LoadApplication(file, overrides) : ServerConfiguration.Load(file, overrides);
    }

    /// <summary>A file of <c>grid serve</c> can have an application's name. Its <c>Clustering</c> section identifies it.</summary>
    private static bool IsApplicationFile(string? file)
    {
        if (file is null || !ApplicationSettings.HasApplicationName(file))
            return false;
        ICollection<string> keys = SettingsFile.Read(Path.GetFullPath(file)).Keys;
        return Has("ConnectionStrings") || !Has(ClusteringSettings.Section);

        bool Has(string section) => keys.Any(key => key.StartsWith($"{section}:", StringComparison.OrdinalIgnoreCase));
    }
}
