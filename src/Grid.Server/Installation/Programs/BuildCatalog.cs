namespace Grid.Server.Installation.Programs;

/// <summary>The result of the installer's probe.</summary>
/// <param name="Host">The host.</param>
/// <param name="Platform">Its runtime identifier, such as linux-arm64.</param>
/// <param name="HasRuntime">Whether it has a suitable ASP.NET Core runtime.</param>
/// <param name="HasProgram">Whether Grid is installed.</param>
internal sealed record HostFacts(string Host, string Platform, bool HasRuntime, bool HasProgram)
{
    public static HostFacts Parse(string host, string probe)
    {
        string[] lines = probe.Split('\n');
        string processor = lines[0] switch
        {
            "x86_64" => "x64",
            "aarch64" => "arm64",
            string other => other,
        };
        return new HostFacts(host, $"linux-{processor}", lines.Contains("dotnet"), lines.Contains("installed"));
    }

    public bool CanRun(ProgramBuild build) => (build.Platform ?? Platform) == Platform && (HasRuntime || build.IsSelfContained);
}

/// <summary>Selects the build for each host. A build is opened and packed only once.</summary>
/// <param name="clusterRoot">The cluster's directory, which can hold release archives.</param>
/// <param name="runtimePlatform">The platform for which this machine can provide a runtime, or null.</param>
internal sealed class BuildCatalog(string clusterRoot, string? runtimePlatform)
{
    private readonly Dictionary<string, ProgramBuild> _opened = [];

    /// <summary>Returns a build that a host can run, if necessary with this machine's runtime.</summary>
    /// <param name="host">The host.</param>
    /// <param name="program">The path of the cluster's program. Release archives can be beside it.</param>
    /// <param name="running">The build of a running silo, which then determines the version, or null.</param>
    /// <exception cref="CommandException">No build of that version suits the host.</exception>
    public ProgramBuild Select(HostFacts host, string program, ProgramBuild? running = null)
    {
        ProgramBuild preferred = running ?? Open(program);
        string archive = $"grid-{preferred.Version}-{host.Platform}.tar.gz";
        string[] paths = [program, Path.Combine(Path.GetDirectoryName(program) ?? program, archive), Path.Combine(clusterRoot, archive)];
        IEnumerable<ProgramBuild> builds =
            paths.Where(Path.Exists).Select(Open).Where(build => build.Version == preferred.Version).Prepend(preferred);
        HostFacts withRuntime = host with { HasRuntime = true };
        if (builds.FirstOrDefault(host.CanRun) is { } complete)
            return complete;

        string advice = $"Put the release archive {archive} into {clusterRoot}";
        ProgramBuild dependent = builds.FirstOrDefault(withRuntime.CanRun) ?? throw new CommandException(
            ExitCode.Failed, $"{host.Host} is {host.Platform}, but {preferred.Origin} is built for {preferred.Platform}. {advice}.");
        return host.Platform == runtimePlatform ? dependent : throw new CommandException(
            ExitCode.Failed, $"{host.Host} lacks the ASP.NET Core runtime 10 or later. {advice}, or install the runtime on that host.");
    }

    private ProgramBuild Open(string path) => _opened.GetValueOrDefault(path) ?? (_opened[path] = ProgramBuild.Open(path));
}
