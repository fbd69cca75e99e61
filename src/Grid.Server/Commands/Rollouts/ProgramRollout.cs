using System.Security.Cryptography;
using Grid.Server.Commands.Init;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Rollouts;

/// <summary><c>grid cluster upgrade</c>: replaces the program of every silo that does not have it yet.</summary>
internal static class ProgramRollout
{
    /// <summary>Returns the full name of a program, and a fingerprint that also distinguishes two builds of one version.</summary>
    /// <param name="runner">The cluster's runner.</param>
    /// <param name="requested">A directory or an image, or null for this tool.</param>
    /// <param name="shell">Runs Docker.</param>
    public static async Task<(string Program, string Fingerprint)> IdentifyAsync(SiloRunner runner, string? requested, Shell shell)
    {
        string program = requested ?? ClusterManifest.OwnProgramFor(runner);
        if (runner == SiloRunner.Compose)
        {
            string inspect = $$$"""docker image inspect --format '{{.Id}}' {{{ToolName.Quote(program)}}}""";
            return (program, await shell.RunAsync($"find the image {program}", $"{StartScripts.EnsureImage(program)}\n{inspect}"));
        }

        program = Path.TrimEndingDirectorySeparator(GivenPath.Full(program, "--program"));
        if (!File.Exists(Path.Combine(program, "grid.dll")))
            throw new CommandException(ExitCode.Usage, $"--program {program} is not a directory with grid.dll.");
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (string file in Directory.GetFiles(program, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal))
        {
            await using FileStream content = File.OpenRead(file);
            hash.AppendData(await SHA256.HashDataAsync(content));
        }

        return (program, Convert.ToHexStringLower(hash.GetCurrentHash()));
    }

    public static async Task RunAsync(Rollout rollout, string program, string fingerprint)
    {
        List<SiloChange> changes = [];
        foreach (PlannedSilo silo in rollout.Cluster.Silos)
        {
            ISiloHost host = rollout.HostOf(silo);
            if (await host.ReadAsync(HostFiles.Program) == fingerprint && await host.ReadAsync(HostFiles.Pending) is null)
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

        rollout.Cluster = rollout.Cluster with { Manifest = rollout.Cluster.Manifest with { Program = program } };
        rollout.Cluster.Save();
        await rollout.RunAsync(changes);
    }
}
