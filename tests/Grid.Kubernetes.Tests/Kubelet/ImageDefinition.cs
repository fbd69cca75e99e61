using System.Text.Json;

namespace Grid.Kubernetes.Tests.Kubelet;

/// <summary>The configuration of a container image. The properties have the names of the OCI image specification.</summary>
internal sealed record ImageDefinition
{
    /// <summary>The variables of the official base image, and three that reduce the runtime's work under emulation.</summary>
    private static readonly string[] BaseVariables =
    [
        "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "APP_UID=1654", "ASPNETCORE_HTTP_PORTS=8080",
        "DOTNET_RUNNING_IN_CONTAINER=true", "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=true",
        "DOTNET_EnableWriteXorExecute=0", "DOTNET_TC_CallCounting=0", "DOTNET_TieredPGO=0",
    ];

    public string? User { get; init; }

    public string? WorkingDir { get; init; }

    public string? StopSignal { get; init; }

    public IReadOnlyList<string> Env { get; init; } = [];

    public IReadOnlyList<string> Entrypoint { get; init; } = [];

    public IReadOnlyList<string> Cmd { get; init; } = [];

    /// <summary>Reads the last stage of Grid's Dockerfile. Fails if it has an instruction that the image would not reflect.</summary>
    public static ImageDefinition ReadDockerfile()
    {
        string[] lines = File.ReadAllText(Repository.PathOf("deploy/docker/Dockerfile")).Replace("\\\n", "", StringComparison.Ordinal)
            .Split('\n', StringSplitOptions.RemoveEmptyEntries);
        int lastStage = Array.FindLastIndex(lines, static line => line.StartsWith("FROM ", StringComparison.Ordinal));
        return lines[(lastStage + 1)..].Where(static line => !line.StartsWith('#'))
            .Aggregate(new ImageDefinition { Env = BaseVariables }, static (image, line) => image.With(line));
    }

    private ImageDefinition With(string instruction) => instruction.Split(' ', 2) switch
    {
        ["USER", string user] => this with { User = user },
        ["WORKDIR", "/app"] => this with { WorkingDir = "/app" },
        ["STOPSIGNAL", string signal] => this with { StopSignal = signal },
        ["ENV", string variables] => this with { Env = [.. Env, .. variables.Split(' ', StringSplitOptions.RemoveEmptyEntries)] },
        ["ENTRYPOINT", string words] => this with { Entrypoint = JsonSerializer.Deserialize<string[]>(words)! },
        ["CMD", string words] => this with { Cmd = JsonSerializer.Deserialize<string[]>(words)! },
        ["COPY", "--from=build /app ."] or ["EXPOSE", _] => this,
        _ => throw new NotSupportedException($"The test's image does not support the Dockerfile's instruction '{instruction}'."),
    };
}
