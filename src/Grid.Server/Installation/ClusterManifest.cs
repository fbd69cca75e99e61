using System.Text.Json;
using System.Text.Json.Serialization;

namespace Grid.Server.Installation;

/// <summary>The facts about a cluster that its silos' settings do not contain.</summary>
/// <param name="Runner">The program that starts the silos.</param>
/// <param name="Program">The directory with grid.dll or the release archive on this machine, or the container image.</param>
/// <param name="FirstHttpPort">The HTTP port of the original first silo. The ports that Compose publishes are relative to it.</param>
internal sealed record ClusterManifest(SiloRunner Runner, string Program, int FirstHttpPort)
{
    public const string FileName = "cluster.json";

    private static readonly JsonSerializerOptions Format = new(SettingsText.Readable)
    {
        Converters = { new JsonStringEnumConverter() },
        RespectRequiredConstructorParameters = true,
        RespectNullableAnnotations = true,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    };

    /// <summary>The continuous backup, or null if there is none.</summary>
    public PlannedBackup? Backup { get; init; }

    /// <summary>The Compose project. If null, Compose uses the directory's name, as for the clusters from before version 0.9.0.</summary>
    /// <remarks>It never changes, because Compose would no longer find the cluster's containers, network and volumes.</remarks>
    public string? Project { get; init; }

    /// <summary>Returns the <see cref="Program"/> that is this tool.</summary>
    public static string OwnProgramFor(SiloRunner runner) =>
        runner == SiloRunner.Compose ? ServiceFiles.Image : Path.TrimEndingDirectorySeparator(AppContext.BaseDirectory);

    /// <summary>Reads the manifest. Version 0.4.0 wrote none, so its scripts provide the facts.</summary>
    /// <exception cref="JsonException">The file is not valid.</exception>
    public static ClusterManifest Read(string root, IReadOnlyList<PlannedSilo> silos)
    {
        if (Path.Combine(root, FileName) is var file && File.Exists(file))
            return JsonSerializer.Deserialize<ClusterManifest>(File.ReadAllText(file), Format) ?? throw new JsonException("It is null.");
        SiloRunner runner = File.Exists(Path.Combine(root, "compose.yaml")) ? SiloRunner.Compose
            : File.Exists(Path.Combine(silos[0].Folder, ServiceFiles.UnitName)) ? SiloRunner.Systemd
            : SiloRunner.Script;
        (string script, string prefix) = runner == SiloRunner.Compose ? ("compose.yaml", "  image: ") : ("start", "program=");
        string? line = File.ReadLines(Path.Combine(root, script)).FirstOrDefault(line => line.StartsWith(prefix, StringComparison.Ordinal));
        string? program = line?[prefix.Length..].Trim('\'', '"').Replace(@"'\''", "'", StringComparison.Ordinal);
        return new ClusterManifest(runner, program ?? OwnProgramFor(runner), silos.Min(static silo => silo.Ports.Http));
    }

    public string ToJson() => JsonSerializer.Serialize(this, Format);
}
