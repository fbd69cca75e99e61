using System.CommandLine;
using Grid.Client.Hosting;
using Grid.Server.Backups.Stores;
using Grid.Server.Configuration;
using Grid.Server.Formatting;
using Grid.Server.Installation;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Init;

/// <summary><c>grid init</c>: writes everything that a secure cluster with the <c>Production</c> profile needs.</summary>
internal static class InitCommand
{
    private const int FirstApplicationPort = 5000;

    public static Command Create()
    {
        Argument<string[]> hosts = new("HOST")
        {
            Description = "The DNS names or IP addresses of three or more machines. For a trial on this machine: 127.0.0.1 127.0.0.2 127.0.0.3.",
            Arity = ArgumentArity.OneOrMore,
        };
        Option<string?> output = new("--output", "-o")
        {
            Description = $"A new or empty directory. Default: {ClusterFiles.DefaultName}. With --embedded, the application's directory.",
            HelpName = "DIRECTORY",
        };
        Option<bool> systemd = new("--systemd") { Description = "Run the silos as systemd services. The default for network hosts." };
        Option<bool> compose = new("--compose") { Description = "Run the silos with Docker Compose. Each HOST names a service." };
        Option<bool> embedded = new("--embedded") { Description = "Write the settings of an application that calls AddGrid()." };
        Option<int> siloPort = Port("--silo-port", "The port for other silos.", ConnectionText.SiloPort);
        Option<int> gatewayPort = Port("--gateway-port", "The port for clients.", ConnectionText.GatewayPort);
        Option<int> httpPort = Port("--http-port", "The port for health probes, metrics and the admin page.", new SiloSettings().HttpPort);
        Option<int?> respPort = new("--resp-port") { Description = "Open this port for Redis clients, such as 6379.", HelpName = "PORT" };
        Option<int?> shards = new("--shards")
        {
            Description = "The number of shards, which is fixed for the life of the cluster. Choose at least three for each silo of " +
                "the largest cluster that you expect. Default: 64.",
            HelpName = "NUMBER",
        };
        Option<string?> zones = new("--zones") { Description = "The zone of each host, in their order, such as a,b,c.", HelpName = "LIST" };
        Option<string?> backup = new("--backup") { Description = $"Back up continuously to {BackupLocation.Forms}.", HelpName = "URL" };
        Option<int> backupPort = Port("--backup-port", "The port for the backup's metrics.", BackupService.DefaultMetricsPort);
        Option<string?> authority = new("--ca")
        {
            Description = "Keep the CA in the certificates directory of an earlier cluster, so that its clients need no new certificates.",
            HelpName = "DIRECTORY",
        };
        Command init = new("init", "Create the settings, certificates, administrator and start script of a production cluster.")
        {
            hosts, output, systemd, compose, embedded, siloPort, gatewayPort, httpPort, respPort, shards, zones, backup, backupPort,
            authority,
        };
        init.Validators.Add(result =>
        {
            if (new[] { systemd, compose, embedded }.Count(result.GetValue) > 1)
                result.AddError("Specify only one of --systemd, --compose and --embedded.");
            if (result.GetValue(embedded) && result.GetResult(httpPort) is { Implicit: false })
                result.AddError("--http-port does not apply to --embedded, because the application serves HTTP itself.");
        });
        init.SetAction(parsed =>
        {
            SiloRunner? runner = parsed.GetValue(embedded) ? SiloRunner.Application
                : parsed.GetValue(compose) ? SiloRunner.Compose
                : parsed.GetValue(systemd) ? SiloRunner.Systemd
                : null;
            ClusterPorts ports = new(
                parsed.GetValue(siloPort), parsed.GetValue(gatewayPort), parsed.GetValue(httpPort), parsed.GetValue(respPort) ?? 0);
            ClusterPlan plan = ClusterPlan.Create(parsed.GetValue(hosts)!, runner, ports, HostNames.Resolve);
            PlannedBackup? service =
                parsed.GetValue(backup) is { } location ? BackupService.Validate(location, parsed.GetValue(backupPort), plan.Runner) : null;
            plan = plan.With(parsed.GetValue(shards), parsed.GetValue(zones), service);
            string directory = parsed.GetValue(output) ?? (runner == SiloRunner.Application ? "." : ClusterFiles.DefaultName);
            string root = ClusterFiles.Write(plan, GivenPath.Full(directory, "--output"), parsed.GetValue(authority));
            foreach (string warning in plan.Warnings)
                Terminal.Note($"warning: {warning}");
            Console.Out.WriteLine(runner == SiloRunner.Application ? DescribeApplication(plan, root) : DescribeServers(plan, root));
            if (service is { IsDirectory: false })
            {
                string file = Show(root, Path.Combine(BackupService.Name, BackupService.EnvironmentFile));
                Console.Out.WriteLine($"Before you start, put the region and credentials of the backup's store into {file}.");
            }

            return ExitCode.Done;
        });
        return init;
    }

    private static Option<int> Port(string name, string description, int port) =>
        new(name) { Description = description, HelpName = "PORT", DefaultValueFactory = _ => port };

    private static string DescribeServers(ClusterPlan plan, string root)
    {
        string effect = plan.Runner switch
        {
            SiloRunner.Systemd => "installs and starts a systemd service on each host, through ssh",
            SiloRunner.Compose => "builds the image and starts the containers",
            _ => "starts the silos on this machine",
        };
        string status = plan.Runner == SiloRunner.Compose
            ? $"docker compose -f {Show(root, "compose.yaml")} run --rm {ClusterFiles.Administrator} status"
            : StatusCommandOf(root);
        string script = OperatingSystem.IsWindows() && UserShell.Current != UserShell.Posix ? "start.cmd" : "start";
        string credentials = Show(root, ClusterFiles.Administrator);
        HostPort page = new(plan.Runner == SiloRunner.Compose ? "127.0.0.1" : plan.Hosts[0], plan.Ports.Http);
        return $"""
            Created a cluster of {plan.Hosts.Count} silos in {root}.
            Its start script {effect}.
              Start       {UserShell.Current.Command(Near(root, script))}
              Check       {status}
              Admin page  https://{page}/ as '{ClusterFiles.Administrator}'; the password and token are in {credentials}
              Monitor     prometheus --config.file {Show(root, PrometheusFiles.Configuration)}
              Change      {ToolName.Current} cluster --help
            {DescribeSecrets(root)}
            """;
    }

    private static string DescribeApplication(ClusterPlan plan, string root)
    {
        string certificates = $"{ClusterFiles.DefaultName}/{ClusterFiles.ApplicationCertificates}";
        IEnumerable<string> steps = plan.IsOnOneMachine
            ? ["dotnet build", .. plan.Hosts.Select((host, index) => RunCommandOf(host, index, plan.Ports.Resp != 0))]
            : [$"Run the application on each host, with a copy of {certificates} in its directory and write access to {ClusterFiles.DataPath}."];
        return $"""
            Created {Path.Combine(Path.GetDirectoryName(root)!, ClusterFiles.ApplicationFile)} and {root}.
              Start       {string.Join($"{Environment.NewLine}              ", steps)}
              Check       {StatusCommandOf(root)}
            {DescribeSecrets(root)}
            """;
    }

    /// <summary>A launch profile would select the Development environment.</summary>
    private static string RunCommandOf(string host, int index, bool hasRespPort) => UserShell.Current.InBackground(
        "dotnet",
        $"run --no-build --no-launch-profile --urls http://127.0.0.1:{FirstApplicationPort + index} --Silo:Address={host} " +
        (hasRespPort ? $"--Grid:RespAddress={HostNames.Resolve(host)} " : "") +
        $"--Grid:DataDirectory={ClusterFiles.DefaultName}/data/{ClusterPlan.FolderOf(host)}");

    private static string StatusCommandOf(string root) =>
        $"{ToolName.Current} status --config {Show(root, Path.Combine(ClusterFiles.Administrator, ServerConfiguration.FileName))}";

    private static string DescribeSecrets(string root) =>
        $"Keep {Show(root, ClusterFiles.Certificates)} secret and backed up. You need it to renew the certificates, which expire in a year.";

    /// <summary>Returns a path as the user can type it.</summary>
    private static string Show(string root, string name) => ToolName.Quote(Near(root, name));

    private static string Near(string root, string name)
    {
        string path = Path.Combine(root, name);
        string near = Path.GetRelativePath(Environment.CurrentDirectory, path);
        if (near.StartsWith("..", StringComparison.Ordinal))
            return path;
        return near == name || near.StartsWith('-') ? Path.Combine(".", near) : near;
    }
}
