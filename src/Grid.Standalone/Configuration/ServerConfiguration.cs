using Grid.Client.Security;
using Grid.Server.Terminals;
using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Configuration.EnvironmentVariables;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Configuration;

/// <summary>
/// The layered configuration. In increasing precedence: <c>silo.json</c>, environment variables (<c>GRID__Grid__ShardCount</c>) and the
/// command line. For an application: its settings files, environment variables without a prefix, and the command line.
/// </summary>
internal sealed class ServerConfiguration
{
    /// <summary>The name of the default configuration file.</summary>
    public const string FileName = "silo.json";

    /// <summary>The prefix of environment variables.</summary>
    public const string EnvironmentPrefix = "GRID__";

    /// <summary>The default log levels.</summary>
    public static IReadOnlyDictionary<string, string?> Defaults { get; } = ToSettings(
    [
        ("Default", LogLevel.Information),
        ("Microsoft", LogLevel.Warning),
        .. HostedSilo.LogLevels,

        // The command reports startup failures itself.
        ("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.Critical),
    ]);

    private readonly IReadOnlyDictionary<string, string?> _overrides;

    private ServerConfiguration(IConfigurationRoot root, string? file, IReadOnlyDictionary<string, string?> overrides)
    {
        Root = root;
        File = file;
        _overrides = overrides;
    }

    /// <summary>The merged layers.</summary>
    public IConfigurationRoot Root { get; }

    /// <summary>The path of the loaded file, or null if there is none.</summary>
    public string? File { get; }

    /// <summary>The directory of <see cref="File"/>, or null if there is none.</summary>
    public string? Folder => Path.GetDirectoryName(File);

    /// <summary>Whether these are the settings of an application that calls <c>AddGrid()</c>.</summary>
    public bool IsApplication { get; private init; }

    /// <summary>Loads all layers.</summary>
    /// <param name="file">The file to load, or null to search the current directory and then the executable's directory.</param>
    /// <param name="overrides">The settings from the command line.</param>
    /// <exception cref="CommandException">The file is missing, unreadable or not valid JSON.</exception>
    public static ServerConfiguration Load(string? file, IReadOnlyDictionary<string, string?> overrides) =>
        LoadFrom(file is null ? Find() : GivenPath.Full(file, "--config"), overrides);

    /// <summary>Loads all layers without searching for a file.</summary>
    /// <param name="path">The full path of the file, or null for none.</param>
    /// <param name="overrides">The settings from the command line.</param>
    /// <exception cref="CommandException">The file is missing, unreadable or not valid JSON.</exception>
    public static ServerConfiguration LoadFrom(string? path, IReadOnlyDictionary<string, string?> overrides)
    {
        ConfigurationBuilder builder = new();
        builder.AddInMemoryCollection(Defaults);
        if (path is not null)
            builder.Add(new FileSource(path, SettingsFile.Read(path)));
        builder.AddEnvironmentVariables(EnvironmentPrefix);
        builder.AddInMemoryCollection(overrides);
        return new ServerConfiguration(builder.Build(), path, overrides);
    }

    /// <summary>Loads the layers that a .NET host reads by default.</summary>
    /// <param name="file">One of the application's settings files, or null for those in the current directory.</param>
    /// <param name="overrides">The settings from the command line.</param>
    /// <exception cref="CommandException">A file is missing, unreadable or not valid JSON.</exception>
    public static ServerConfiguration LoadApplication(string? file, IReadOnlyDictionary<string, string?> overrides)
    {
        string environment = Environment.GetEnvironmentVariable("DOTNET_ENVIRONMENT")
            ?? Environment.GetEnvironmentVariable("ASPNETCORE_ENVIRONMENT")
            ?? "Production";
        List<string> paths = ApplicationSettings.FilesOf(file is null ? null : GivenPath.Full(file, "--config"), environment);
        ConfigurationBuilder builder = new();
        foreach (string path in paths)
            builder.Add(new FileSource(path, SettingsFile.ReadAsApplication(path)));
        builder.AddEnvironmentVariables();
        builder.AddInMemoryCollection(overrides);
        return new ServerConfiguration(builder.Build(), paths[^1], overrides) { IsApplication = true };
    }

    /// <summary>
    /// Returns the path of a file that a setting names. A relative path that does not exist in the current directory can refer to
    /// <see cref="Folder"/>. For an application, it always does, because the application runs there.
    /// </summary>
    public string Locate(string path)
    {
        if (Folder is null || path.Length == 0 || StoredCertificates.AreNamedBy(path))
            return path;
        string nearFile = Path.Combine(Folder, path);
        return IsApplication || (!Path.Exists(path) && Path.Exists(nearFile)) ? nearFile : path;
    }

    /// <summary>Loads the current contents of the same layers.</summary>
    /// <exception cref="CommandException">The file is missing, unreadable or not valid JSON.</exception>
    public ServerConfiguration Reload() => Load(File, _overrides);

    /// <summary>Returns the name of the environment variable for a key.</summary>
    public string VariableOf(string key) => (IsApplication ? "" : EnvironmentPrefix) + key.Replace(":", "__", StringComparison.Ordinal);

    /// <summary>Returns the source of a key's value.</summary>
    public Origin OriginOf(string key)
    {
        IConfigurationProvider? provider = Root.Providers.LastOrDefault(provider => provider.TryGet(key, out _));
        if (provider is null)
            return new Origin(OriginKind.Default, "");
        if (provider is FileSource file)
            return new Origin(OriginKind.File, file.Location);
        if (provider is EnvironmentVariablesConfigurationProvider)
            return new Origin(OriginKind.Environment, Environment.GetEnvironmentVariables().Keys.Cast<string>().FirstOrDefault(name => name.Equals(VariableOf(key), StringComparison.OrdinalIgnoreCase)) ?? VariableOf(key));
        return _overrides.ContainsKey(key) ? new Origin(OriginKind.CommandLine, key) : new Origin(OriginKind.Default, "");
    }

    /// <summary>Returns whether no layer sets a key.</summary>
    public bool Omits(string key) => OriginOf(key).Kind == OriginKind.Default;

    /// <summary>Returns whether the environment or the command line sets a key.</summary>
    public bool Overrides(string key) => OriginOf(key).Kind is OriginKind.Environment or OriginKind.CommandLine;

    /// <summary>Returns a key's value in the file, or null if the file omits it.</summary>
    public string? ValueInFile(string key) =>
        Root.Providers.OfType<FileSource>().Select(file => file.TryGet(key, out string? value) ? value : null).FirstOrDefault();

    private static Dictionary<string, string?> ToSettings(IEnumerable<(string Category, LogLevel Level)> rules) =>
        rules.ToDictionary(static rule => $"Logging:LogLevel:{rule.Category}", static string? (rule) => rule.Level.ToString());

    /// <summary>
    /// Finds the default file. Also matches a directory, which is rejected later: mounting a missing file into a container creates one.
    /// </summary>
    private static string? Find() =>
        new[] { Path.GetFullPath(FileName), Path.Combine(AppContext.BaseDirectory, FileName) }.FirstOrDefault(Path.Exists);

    /// <summary>The values from the configuration file.</summary>
    private sealed class FileSource : ConfigurationProvider, IConfigurationSource
    {
        public FileSource(string location, Dictionary<string, string?> values)
        {
            Location = location;
            Data = values;
        }

        public string Location { get; }

        public IConfigurationProvider Build(IConfigurationBuilder builder) => this;
    }
}

/// <summary>The kinds of configuration sources, in increasing precedence.</summary>
internal enum OriginKind
{
    /// <summary>The value is not set.</summary>
    Default,

    /// <summary>The configuration file.</summary>
    File,

    /// <summary>An environment variable.</summary>
    Environment,

    /// <summary>The command line.</summary>
    CommandLine,
}

/// <summary>The source of a configuration value.</summary>
/// <param name="Kind">The kind of source.</param>
/// <param name="Name">The file path, variable name or key.</param>
internal readonly record struct Origin(OriginKind Kind, string Name)
{
    public override string ToString() => Kind switch
    {
        OriginKind.File => Name,
        OriginKind.Environment => $"environment variable {Name}",
        OriginKind.CommandLine => "the command line",
        _ => "default",
    };
}
