using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Server.Configuration;
using Grid.Silo;

namespace Grid.Server.Installation;

/// <summary>The program that starts the silos of a new cluster.</summary>
internal enum SiloRunner
{
    /// <summary>A script starts background processes on this machine.</summary>
    Script,

    /// <summary>Each host runs a systemd service.</summary>
    Systemd,

    /// <summary>Docker Compose runs containers on this machine.</summary>
    Compose,

    /// <summary>The user's application hosts the silos.</summary>
    Application,
}

/// <summary>The ports of a silo. The Redis port is 0 if there is none.</summary>
internal readonly record struct ClusterPorts(int Silo, int Gateway, int Http, int Resp = 0);

/// <summary>The validated arguments of <c>grid init</c>. Host names are safe to use in scripts and file names without escaping.</summary>
/// <param name="Hosts">The silos' DNS names in lowercase, or their IP addresses.</param>
/// <param name="Runner">The program that starts the silos.</param>
/// <param name="Ports">The ports.</param>
/// <param name="IsOnOneMachine">Whether all silos share this machine's memory and ports.</param>
/// <param name="Warnings">Problems with the names that may not exist on the hosts themselves.</param>
internal sealed record ClusterPlan(
    IReadOnlyList<string> Hosts, SiloRunner Runner, ClusterPorts Ports, bool IsOnOneMachine, IReadOnlyList<string> Warnings)
{
    public const int MinHosts = 3;

    private const int MaxNameLength = 253;
    private const string Trial = "For a trial on this machine, use 127.0.0.1 127.0.0.2 127.0.0.3.";

    /// <summary>The number of shards, or null for the default.</summary>
    public int? Shards { get; private init; }

    /// <summary>The zone of each host, or none.</summary>
    public IReadOnlyList<string> Zones { get; private init; } = [];

    public PlannedBackup? Backup { get; private init; }

    /// <summary>Validates the arguments.</summary>
    /// <param name="arguments">The hosts. An argument can list several, separated by commas or spaces.</param>
    /// <param name="runner">The requested runner, or null to choose one from the addresses.</param>
    /// <param name="ports">The ports.</param>
    /// <param name="resolve">Returns a host's address, or null if it has none.</param>
    /// <exception cref="CommandException">An argument is not valid.</exception>
    public static ClusterPlan Create(string[] arguments, SiloRunner? runner, ClusterPorts ports, Func<string, IPAddress?> resolve)
    {
        string[] hosts = [.. arguments
            .SelectMany(static argument => argument.Split([',', ' ', '\t', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries))
            .Select(Normalize)];
        if (hosts.Length < MinHosts)
            throw Invalid($"a cluster needs at least {MinHosts} hosts to survive the loss of one, but the list has {hosts.Length}. {Trial}");
        if (hosts.CountBy(static host => host).FirstOrDefault(static host => host.Value > 1).Key is { } repeated)
            throw Invalid($"{repeated} is listed more than once. Each silo needs its own host. {Trial}");

        List<string> warnings = [];
        bool isOnOneMachine = CheckHosts(hosts, runner, resolve, warnings);
        ClusterPlan plan = new(hosts, runner ?? (isOnOneMachine ? SiloRunner.Script : SiloRunner.Systemd), ports, isOnOneMachine, warnings);
        plan.CheckPorts();
        return plan;
    }

    /// <summary>Checks that the hosts can reach each other. Returns whether they are all on this machine.</summary>
    /// <exception cref="CommandException">They cannot form a cluster.</exception>
    public static bool CheckHosts(string[] hosts, SiloRunner? runner, Func<string, IPAddress?> resolve, List<string> warnings)
    {
        if (runner != SiloRunner.Compose)
            return CheckAddresses(hosts, resolve, warnings);
        CheckServiceNames(hosts);
        return true;
    }

    /// <summary>Returns the plan with the optional arguments.</summary>
    /// <exception cref="CommandException">An argument is not valid.</exception>
    public ClusterPlan With(int? shards, string? zones, PlannedBackup? backup)
    {
        SettingAttribute range = SettingsCatalog.Find("Grid:ShardCount")!.Rule;
        if (shards < range.Least || shards > range.Most)
            throw Invalid($"--shards is {shards}; it must be {range.Least} to {range.Most}.");
        string[] names = zones?.Split(',', StringSplitOptions.TrimEntries) ?? [];
        if (zones is not null && Runner == SiloRunner.Application)
            throw Invalid("--zones does not apply to --embedded, because all instances share one file. Set Silo__Zone for each instance.");
        if (zones is not null && (names.Length != Hosts.Count || names.Contains("")))
            throw Invalid($"--zones must list one zone for each of the {Hosts.Count} hosts, in their order and separated by commas.");
        string[] warnings = names.Distinct().Count() is > 0 and < MinHosts
            ? [$"with fewer than {MinHosts} zones, the loss of one can stop writes and failovers."]
            : [];
        ClusterPlan plan = this with { Shards = shards, Zones = names, Backup = backup, Warnings = [.. Warnings, .. warnings] };
        plan.CheckPorts();
        return plan;
    }

    /// <summary>Returns the name of a host's directory.</summary>
    public static string FolderOf(string host) => host.Replace(':', '_');

    /// <summary>Returns all hosts with a port, separated by commas.</summary>
    public string ListWith(int port) => string.Join(',', Hosts.Select(host => new HostPort(host, port)));

    /// <summary>Returns the HTTP port of a silo. Silos on one machine need different ones, because each also listens on 127.0.0.1.</summary>
    public int HttpPortOf(int silo) => Ports.Http + (IsOnOneMachine ? silo : 0);

    /// <summary>Returns a host's name as it appears in files and scripts.</summary>
    /// <exception cref="CommandException">It is not the name or address of a machine.</exception>
    public static string Normalize(string host)
    {
        if (host.StartsWith('-'))
            throw Invalid($"'{host}' is not an option of this command. See its --help.");
        if (host.Contains('@', StringComparison.Ordinal))
            throw Invalid($"'{host}' has a user name. Specify only the host, and set the user for ssh in ~/.ssh/config.");
        bool isBracketed = host.StartsWith('[') && host.EndsWith(']');
        string name = (isBracketed ? host[1..^1] : host.TrimEnd('.')).ToLowerInvariant();
        bool hasSafeCharacters = name.All(static character => char.IsAsciiLetterOrDigit(character) || character is '.' or '-' or '_' or ':');
        if (hasSafeCharacters && IPAddress.TryParse(name, out IPAddress? address))
        {
            // The parser also accepts forms such as 10.1 and 010.0.0.1, which are usually mistakes.
            bool isComplete = address.AddressFamily == AddressFamily.InterNetworkV6 || address.ToString() == name;
            if (!isComplete || address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any))
                throw Invalid($"'{host}' is not the complete IP address of a machine.");
            return address.ToString();
        }

        bool isNumeric = name.All(static character => char.IsAsciiDigit(character) || character == '.');
        if (!hasSafeCharacters || isNumeric || name.Length > MaxNameLength || Uri.CheckHostName(name) != UriHostNameType.Dns)
            throw Invalid($"'{host}' is not a DNS name or an IP address. Specify it without a scheme or port; --silo-port sets the port.");
        return name;
    }

    private static void CheckServiceNames(string[] hosts)
    {
        string? host = hosts.FirstOrDefault(
            static name => IPAddress.TryParse(name, out _) || name is "localhost" or ClusterFiles.Administrator or BackupService.Name);
        if (host is not null)
            throw Invalid($"'{host}' cannot be the name of a silo's Compose service. Use names such as silo1 silo2 silo3.");
    }

    /// <summary>Returns whether all hosts are loopback addresses.</summary>
    private static bool CheckAddresses(string[] hosts, Func<string, IPAddress?> resolve, List<string> warnings)
    {
        Dictionary<string, IPAddress> addresses = [];
        foreach (string host in hosts)
        {
            if (resolve(host) is not { } address)
                warnings.Add($"{host} cannot be resolved on this machine. It must resolve here and on every host before you start the cluster.");
            else if (addresses.FirstOrDefault(other => other.Value.Equals(address)).Key is { } other)
                throw Invalid($"{other} and {host} are both {address}. Each silo needs its own address.");
            else
                addresses.Add(host, address);
        }

        string[] local = [.. hosts.Where(host => addresses.TryGetValue(host, out IPAddress? address) && IPAddress.IsLoopback(address))];
        if (local.Length == hosts.Length)
            return true;
        foreach (string host in local.Where(host => !OwnHostName.IsLoopbackAlias(host, addresses[host])))
        {
            if (host == "localhost" || IPAddress.TryParse(host, out _))
                throw Invalid($"the other hosts cannot reach {host}, which is a loopback address. Specify this machine's network address.");
            warnings.Add($"{host} resolves to the loopback address {addresses[host]} here. Correct /etc/hosts before you start the cluster.");
        }

        return false;
    }

    private static CommandException Invalid(string message) => new(ExitCode.Usage, message);

    private void CheckPorts()
    {
        List<(string Option, int Port)> ports = [("--silo-port", Ports.Silo)];

        // Compose publishes the ports for clients at consecutive numbers.
        for (int silo = 0; silo < (Runner == SiloRunner.Compose ? Hosts.Count : 1); silo++)
        {
            ports.Add(("--gateway-port", Ports.Gateway + silo));
            if (Ports.Resp != 0)
                ports.Add(("--resp-port", Ports.Resp + silo));
        }

        if (Backup is not null)
            ports.Add(("--backup-port", Backup.MetricsPort));
        if (Runner != SiloRunner.Application)
            ports.AddRange(Hosts.Select((_, silo) => ("--http-port", HttpPortOf(silo))).Distinct());
        string hint = IsOnOneMachine && Runner != SiloRunner.Application ? $" The silos use {Hosts.Count} consecutive HTTP ports." : "";
        foreach ((string option, int port) in ports)
        {
            if (port is < 1 or > IPEndPoint.MaxPort)
                throw Invalid($"{option} selects port {port}; it must be 1 to {IPEndPoint.MaxPort}.");
            if (ports.Find(other => other.Port == port).Option is var first && first != option)
                throw Invalid($"{first} and {option} both select port {port}; they must differ.{hint}");
        }
    }
}
