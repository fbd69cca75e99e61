using Xunit;

namespace Grid.Testing;

/// <summary>
/// Locates the external programs listed in <c>tools.txt</c>. If a program is missing, the test is skipped with a message that names the
/// package. With <c>GRID_TOOLS=required</c>, which <c>.ci/run</c> sets, the test fails instead.
/// </summary>
internal static class Tool
{
    private static readonly Dictionary<string, string[]> All = Read();

    /// <summary>Returns the path of a program, or ends the calling test if it is not installed.</summary>
    public static string Need(string name)
    {
        if (Find(name) is { } path)
            return path;
        return Miss(name);
    }

    /// <summary>
    /// Returns the server that generated commands are compared with: the one in <c>GRID_REDIS_SERVER</c>, or else Valkey if it is installed,
    /// because it has more commands than the Redis of <c>tools.txt</c>, or else that Redis.
    /// </summary>
    public static string NeedReferenceServer() => Chosen("redis-server") ?? Find("valkey-server") ?? Need("redis-server");

    /// <summary>Ends the calling test as if the program were not installed.</summary>
    /// <param name="name">The program.</param>
    /// <param name="version">An additional requirement to include in the message.</param>
    public static string Miss(string name, string version = "")
    {
        string advice = All.TryGetValue(name, out string[]? listed) ? $": apt-get install {listed[1]}" : "";
        string missing = $"This test needs {name}{version}{advice} ('bash tests/install-tools' installs every tool)";
        if (Environment.GetEnvironmentVariable("GRID_TOOLS") == "required")
            Assert.Fail(missing);
        Assert.Skip(missing);
        return "";
    }

    /// <summary>Returns true if all the programs are installed, and otherwise ends the calling test.</summary>
    public static bool NeedAll(params string[] names) => names.All(name => Need(name).Length > 0);

    /// <summary>
    /// Returns the path of a program, or null if it is not installed. A variable such as <c>GRID_KUBECTL</c> overrides it.
    /// </summary>
    public static string? Find(string name)
    {
        string[] path = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries);
        string[] listed = All.GetValueOrDefault(name)?[2..] ?? [];
        return Chosen(name) ?? path.Concat(listed.SelectMany(Unfold)).Select(folder => Path.Combine(folder, name)).FirstOrDefault(File.Exists);
    }

    private static string? Chosen(string name) =>
        Environment.GetEnvironmentVariable($"GRID_{name.ToUpperInvariant().Replace('-', '_')}") is { Length: > 0 } chosen ? chosen : null;

    /// <summary>Expands a path with one <c>*</c> to the matching folders, newest version first.</summary>
    private static IEnumerable<string> Unfold(string folder)
    {
        if (folder.Split("/*") is not [string above, string below])
            return [folder];
        return Directory.Exists(above) ? Directory.GetDirectories(above).OrderDescending(StringComparer.Ordinal).Select(version => version + below) : [];
    }

    private static Dictionary<string, string[]> Read()
    {
        using StreamReader lines = new(typeof(Tool).Assembly.GetManifestResourceStream("tools.txt")!);
        return lines.ReadToEnd().Split('\n').Where(line => line.Length > 0 && !line.StartsWith('#'))
            .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)).ToDictionary(words => words[0]);
    }
}
