using System.CommandLine;
using System.Security.Cryptography;
using Grid.Client.Hosting;
using Grid.Server.Backups.Stores;
using Grid.Server.Clusters;
using Grid.Server.Commands.Certificates;
using Grid.Server.Configuration;
using Grid.Server.Installation;
using Grid.Server.Installation.Hosts;
using Grid.Server.Installation.Programs;
using Grid.Server.Installation.Rollouts;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Rollouts;

/// <summary><c>grid cluster</c>: starts, changes and stops a cluster that <c>grid init</c> created.</summary>
internal static class ClusterCommand
{
    private const string Renew = "renew";
    private const string ForceName = "--force";
    private const string SkipPreflightName = "--skip-preflight";
    private const string DryRunName = "--dry-run";
    private const string SkipsHealthChecks =
        "Skip all health checks, to repair a cluster that is down. Calls can fail, and data can be lost.";

    /// <summary>A dry run also works while the cluster is stopped, and should not take long then.</summary>
    private static readonly TimeSpan DryRunTimeout = TimeSpan.FromSeconds(10);

    private delegate Task Work(ParseResult parsed, Rollout rollout, Docker docker);

    public static Command Create() => new("cluster",
        "Start or change a cluster that 'grid init' created. A change goes silo by silo, waits until the cluster is healthy, stops " +
        "at the first failure, and is safe to repeat.")
    {
        CreateStart(), CreateStop(), CreateAdd(), CreateRemove(), CreateApply(), CreateUpgrade(), CreateRenew(), CreateRestart(),
        CreateBackup(),
    };

    private static Command CreateStart()
    {
        Option<string?> requested = new("--program")
        {
            Description = "A directory with grid.dll, or a release archive. Default: GRID_PROGRAM, or the program in cluster.json.",
            HelpName = "PATH",
        };
        Command start = new("start", "Check all hosts, and then install and start their silos. Installed files are kept.") { requested };
        return Define(start, async (parsed, rollout, _) =>
        {
            string? program = parsed.GetValue(requested);
            if (rollout.Cluster.Runner != SiloRunner.Compose)
                program ??= Environment.GetEnvironmentVariable("GRID_PROGRAM");
            else if (program is not null)
                throw new CommandException(ExitCode.Usage, "--program does not apply to Compose, whose image is in compose.yaml.");
            if (!string.IsNullOrEmpty(program))
                rollout.Cluster = rollout.Cluster.WithProgram(Path.TrimEndingDirectorySeparator(GivenPath.Full(program, "--program")));
            await new ClusterStart(rollout).StartAsync();
            await BackupRollout.RunAsync(rollout);
        });
    }

    private static Command CreateStop() => Define(
        new Command("stop", "Stop the backup service and all silos. Their data stays on disk.") { Force(Refusal.ForceDescription) },
        static (_, rollout, _) => new ClusterStart(rollout).StopAsync());

    private static Command CreateAdd()
    {
        Argument<string> host = new("HOST") { Description = "The DNS name or IP address of the machine, or the name of a Compose service." };
        Option<string?> zone = new("--zone") { Description = "The silo's zone. Required if the other silos have one.", HelpName = "NAME" };
        Command add = new("add", "Install a silo on another host, and wait until it has its share of the data.") { host, zone };
        return Define(add, async (parsed, rollout, _) =>
        {
            await new HostAddition(rollout, HostNames.Resolve).RunAsync(ClusterPlan.Normalize(parsed.GetValue(host)!), parsed.GetValue(zone));
            await BackupRollout.RunAfterAdditionAsync(rollout);
        });
    }

    private static Command CreateRemove()
    {
        Argument<string> host = new("HOST") { Description = "The host, as it was added." };
        Option<bool> lost = new("--lost") { Description = "The host is gone for good, so do not contact it." };
        Command remove = new("remove", "Move a silo's data to the others, and uninstall it. Its data directory is kept.")
        {
            host, lost, Force("Remove it even if the others cannot take all of its copies, or a disk is failing."),
        };
        return Define(remove, async (parsed, rollout, _) =>
        {
            await new HostRemoval(rollout).RunAsync(ClusterPlan.Normalize(parsed.GetValue(host)!), parsed.GetValue(lost));
            await BackupRollout.RunAsync(rollout);
        });
    }

    private static Command CreateApply()
    {
        Option<string[]> set = new("--set") { Description = "Change a setting of every silo. Can be repeated.", HelpName = "KEY=VALUE" };
        Option<string[]> unset = new("--unset") { Description = "Return a setting to its default. Can be repeated.", HelpName = "KEY" };
        Option<bool> dryRun = new(DryRunName)
        {
            Description = "Validate and list the changes, without applying them. Exits with code 4 if a running cluster would refuse them.",
        };
        Option<bool> overwrite = new("--overwrite") { Description = "Discard edits that were made on the hosts." };
        Command apply = new("apply", "Apply the settings in the directory's silos/HOST/silo.json. Restarts a silo only if necessary.")
        {
            set, unset, dryRun, overwrite, SkipPreflight(), Force(SkipsHealthChecks),
        };
        return Define(apply, async (parsed, rollout, _) =>
        {
            Dictionary<string, string?> edits = ParseEdits(parsed.GetValue(set) ?? [], parsed.GetValue(unset) ?? []);
            List<SiloChange> changes = await new SettingsRollout(rollout, edits, parsed.GetValue(overwrite)).PlanAsync();
            await (parsed.GetValue(dryRun) ? rollout.DryRunAsync(changes) : rollout.RunAsync(changes));
        });
    }

    private static Command CreateUpgrade()
    {
        Option<string?> requested = new("--program")
        {
            Description = "A directory with grid.dll, a release archive, or an image for Compose. Default: this tool's version.",
            HelpName = "PATH",
        };
        Command upgrade = new("upgrade", "Install this version of Grid on every silo.")
        {
            requested, SkipPreflight(), Force(SkipsHealthChecks),
        };
        return Define(upgrade, async (parsed, rollout, docker) =>
        {
            (string program, string fingerprint) =
                await ProgramRollout.IdentifyAsync(rollout.Cluster.Runner, parsed.GetValue(requested), docker);
            await ProgramRollout.RunAsync(rollout, program, fingerprint);
            await BackupRollout.RunAsync(rollout);
        });
    }

    private static Command CreateRenew()
    {
        Option<int> days = CertificateCommand.Days();
        Command renew = new(Renew, "Renew and distribute the certificates of the silos, the administrator and the backup service.") { days };
        return Define(renew, async (parsed, rollout, _) =>
        {
            await new CertificateRollout(rollout).RunAsync(parsed.GetValue(days));
            await BackupRollout.RunAsync(rollout);
        });
    }

    private static Command CreateRestart() => Define(
        new Command("restart", "Restart every silo, for example after an update of the .NET runtime.")
        {
            SkipPreflight(), Force(SkipsHealthChecks),
        },
        static (_, rollout, _) => rollout.RunAsync([.. rollout.Cluster.Silos.Select(static silo => new SiloChange(silo, Restarts: true))]));

    private static Command CreateBackup()
    {
        Argument<string?> url = new("URL")
        {
            Description = $"The location: {BackupLocation.Forms}. Omit it to restart the service.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        Option<int?> port = new("--backup-port") { Description = "The port for its metrics. Default: unchanged, or 9464.", HelpName = "PORT" };
        Command backup = new("backup", "Run the continuous backup as a service, or change its location.") { url, port };
        return Define(backup, (parsed, rollout, _) => BackupRollout.ChangeAsync(rollout, parsed.GetValue(url), parsed.GetValue(port)));
    }

    private static Option<bool> Force(string description) => new(ForceName) { Description = description };

    private static Option<bool> SkipPreflight() => new(SkipPreflightName)
    {
        Description = "Start even if this is known to lose data or stop writes. Each step still waits until the cluster is healthy.",
    };

    /// <summary>Returns false if the command lacks the option.</summary>
    private static bool IsSet(ParseResult parsed, string flag) =>
        parsed.CommandResult.Command.Options.Any(option => option.Name == flag) && parsed.GetValue<bool>(flag);

    private static Dictionary<string, string?> ParseEdits(string[] assignments, string[] removals)
    {
        Dictionary<string, string?> edits = new(StringComparer.OrdinalIgnoreCase);
        foreach (string assignment in assignments)
        {
            if (assignment.Split('=', 2) is not [{ Length: > 0 } key, string value])
                throw new CommandException(ExitCode.Usage, $"--set {assignment}: expected KEY=VALUE, for example Grid:MemoryMax=8GiB.");
            Add(key, value);
        }

        Array.ForEach(removals, key => Add(key, null));
        return edits;

        void Add(string key, string? value)
        {
            if (!edits.TryAdd(key, value))
                throw new CommandException(ExitCode.Usage, $"{key} is specified more than once.");
        }
    }

    /// <summary>Adds the shared options, and runs the work while the directory is locked.</summary>
    private static Command Define(Command command, Work work)
    {
        Option<string> directory = new("--directory", "-d")
        {
            Description = "The directory that 'grid init' wrote.",
            HelpName = "DIRECTORY",
            DefaultValueFactory = static _ => ClusterFiles.DefaultName,
        };
        Option<int> wait = new("--wait")
        {
            Description = "How long each step waits for the cluster to become healthy, in seconds.",
            HelpName = "SECONDS",
            DefaultValueFactory = static _ => 900,
        };
        command.Add(directory);
        command.Add(wait);
        command.SetAction(async (parsed, cancellation) =>
        {
            if (parsed.GetValue(wait) < 1)
                throw new CommandException(ExitCode.Usage, "--wait must be at least 1.");
            string root = Path.TrimEndingDirectorySeparator(GivenPath.Full(parsed.GetValue(directory)!, "--directory"));
            try
            {
                await RunAsync(parsed, root, TimeSpan.FromSeconds(parsed.GetValue(wait)), work, cancellation);
                return ExitCode.Done;
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or CryptographicException
                or CommandException { ExitCode: ExitCode.Failed })
            {
                const string Advice = "No further silo was changed. Remove the cause, and run the command again to continue.";
                throw new CommandException(ExitCode.Failed, $"{failure.Message}\n{Advice}", failure);
            }
        });
        return command;
    }

    private static async Task RunAsync(ParseResult parsed, string root, TimeSpan maxWait, Work work, CancellationToken cancellation)
    {
        if (ClusterDirectory.Read(root).Runner == SiloRunner.Application && parsed.CommandResult.Command.Name != Renew)
            throw new CommandException(ExitCode.Usage, "your application hosts these silos, so change them through its own deployment.");
        await using FileStream held = Rollout.LockDirectory(root);
        ClusterDirectory cluster = ClusterDirectory.Read(root);
        Func<string, string>? askPassword = Console.IsInputRedirected ? null : PasswordPrompt.Ask;
        HostFactory hosts = new(new ProgramRunner(root, cancellation), root, Terminal.Note, askPassword);
        await using IClusterControl control = cluster.Runner == SiloRunner.Compose
            ? new ComposeControl(hosts.Docker)
            : new GatewayControl(cluster.PathOf(ClusterFiles.Administrator, ServerConfiguration.FileName), Terminal.Note, cancellation)
            {
                Timeout = IsSet(parsed, DryRunName) ? DryRunTimeout : GatewayControl.DefaultTimeout,
            };
        Rollout rollout = new(cluster, control, hosts.Create, Console.Out)
        {
            MaxWait = maxWait,
            IsForced = IsSet(parsed, ForceName),
            SkipsPreflight = IsSet(parsed, SkipPreflightName),
            Warn = Terminal.Note,
            Time = TimeProvider.System,
            Pause = () => Task.Delay(TimeSpan.FromSeconds(1), cancellation),
        };
        await work(parsed, rollout, hosts.Docker);
    }
}
