using Grid.Server.Installation.Hosts;
using Grid.Server.Installation.Programs;
using Grid.Server.Terminals;

namespace Grid.Server.Installation.Rollouts;

/// <summary><c>grid cluster upgrade</c>: replaces the program of every silo that does not have it yet.</summary>
internal static class ProgramRollout
{
    /// <summary>Returns the full name of a program, and a fingerprint that also distinguishes two builds of one version.</summary>
    /// <param name="runner">The cluster's runner.</param>
    /// <param name="requested">A directory, an archive or an image, or null for this tool.</param>
    /// <param name="docker">Finds images.</param>
    public static async Task<(string Program, string Fingerprint)> IdentifyAsync(SiloRunner runner, string? requested, Docker docker)
    {
        string program = requested ?? ClusterManifest.OwnProgramFor(runner);
        if (runner == SiloRunner.Compose)
            return (program, await docker.EnsureImageAsync(program));
        program = Path.TrimEndingDirectorySeparator(GivenPath.Full(program, "--program"));
        return (program, ProgramBuild.Open(program).ComputeFingerprint());
    }

    public static async Task RunAsync(Rollout rollout, string program, string fingerprint)
    {
        List<SiloChange> changes = [];
        foreach (PlannedSilo silo in rollout.Cluster.Silos)
        {
            ISiloHost host = rollout.HostOf(silo);
            bool isInstalled = (await host.ReadAsync(HostFiles.Program))?.Trim() == fingerprint;
            if (isInstalled && await host.ReadAsync(HostFiles.Pending) is null)
            {
                rollout.Report(silo, "up to date.");
                continue;
            }

            await host.StageAsync(program);
            rollout.Report(silo, "the new program accepts the settings.");
            changes.Add(new SiloChange(silo, Restarts: true)
            {
                UsesStagedProgram = true,
                Install = () => host.WriteAsync(HostFiles.Program, null),
                Confirm = () => host.WriteAsync(HostFiles.Program, fingerprint),
            });
        }

        await rollout.RunAsync(changes, begin: () =>
        {
            rollout.Cluster = rollout.Cluster.WithProgram(program);
            rollout.Cluster.Save();
        });
    }
}
