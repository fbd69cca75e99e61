using System.Net;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Grid.Security.Users;
using Grid.Server;
using Grid.Server.Certificates;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Grid.Tests.Server;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>
/// The cluster that <c>grid init</c> makes: three silo processes with the production profile, TLS and users. Each silo also has a Redis
/// port. Use it in the collection <see cref="Processes"/>.
/// </summary>
internal sealed class SecureCluster : IAsyncDisposable
{
    public const int SiloCount = 3;

    private static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(5);

    private readonly TemporaryDirectory _home = new();
    private readonly int[] _ports = Ports.Row(3 + SiloCount);
    private readonly ChildProcess?[] _silos = new ChildProcess?[SiloCount];
    private readonly List<ChildProcess> _processes = [];
    private readonly string[] _settings;
    private readonly ChaosNetwork? _network;
    private ClusterConnection? _admin;

    private SecureCluster(string[] settings, ChaosNetwork? network)
    {
        _settings = settings;
        _network = network;
    }

    /// <summary>The directory that <c>grid init</c> wrote.</summary>
    public string Root => _home.Sub("grid-cluster");

    /// <summary>The directory with ca.crt, silo.crt, admin.crt, client.crt (which names no user) and their keys.</summary>
    public string Certificates => Path.Combine(Root, "certificates");

    /// <summary>The directory with the administrator's settings. Commands run in it.</summary>
    public string AdminDirectory => Path.Combine(Root, "admin");

    /// <summary>The password of the user admin.</summary>
    public string AdminPassword => File.ReadAllText(Path.Combine(AdminDirectory, "password")).Trim();

    /// <summary>The administrator's client.</summary>
    public ClusterConnection Admin => _admin ?? throw new InvalidOperationException($"Call {nameof(WaitUntilReadyAsync)} first.");

    /// <summary>The environment variables of the silos that are started from now on.</summary>
    public Dictionary<string, string> SiloEnvironment { get; } = [];

    /// <summary>The binary of the silos that are started from now on.</summary>
    public string SiloBinary { get; set; } = GridBinary.Path;

    public int SiloPort => _ports[0];

    public int GatewayPort => _ports[1];

    /// <summary>The output of all silos, for failure messages.</summary>
    public string Logs => string.Join('\n', _silos.Select(static silo => silo?.Output + silo?.Errors));

    /// <summary>The silos' addresses, which are also their names.</summary>
    public string[] Hosts =>
        [.. Enumerable.Range(0, SiloCount).Select(silo => _network is null ? HostOf(silo) : $"{ChaosNetwork.AddressOf(silo)}")];

    /// <summary>Returns a silo's address in a cluster on the loopback interface.</summary>
    public static string HostOf(int silo) => $"127.0.0.{silo + 1}";

    /// <summary>Runs <c>grid init</c>, and starts no silo.</summary>
    /// <param name="settings">Arguments for every silo, such as <c>--Grid:ShardCount=8</c>.</param>
    public static Task<SecureCluster> CreateAsync(params string[] settings) => CreateAsync(settings, null, static _ => Task.CompletedTask);

    /// <summary>Runs <c>grid init</c>, starts all silos, and calls <see cref="WaitUntilReadyAsync"/>.</summary>
    /// <param name="settings">Arguments for every silo, such as <c>--Grid:ShardCount=8</c>.</param>
    public static Task<SecureCluster> StartAsync(params string[] settings) => StartOnAsync(null, settings);

    /// <summary>Starts each silo in its namespace of a network, if one is given. This process must be in that of the clients.</summary>
    public static Task<SecureCluster> StartOnAsync(ChaosNetwork? network, string[] settings) => CreateAsync(settings, network, cluster =>
    {
        for (int silo = 0; silo < SiloCount; silo++)
            cluster.StartSilo(silo);
        return cluster.WaitUntilReadyAsync();
    });

    public IPEndPoint RespEndpointOf(int silo) => new(IPAddress.Parse(Hosts[silo]), _ports[2]);

    public Uri HttpAddressOf(int silo) => new($"https://{Hosts[silo]}:{_ports[3 + silo]}");

    /// <summary>Returns the directory with a silo's settings and certificate.</summary>
    public string DirectoryOf(int silo) => Path.Combine(Root, "silos", Hosts[silo]);

    /// <summary>Returns a silo's data directory.</summary>
    public string DataOf(int silo) => Path.Combine(Root, "data", HostOf(silo));

    /// <summary>Returns the latest process of a silo.</summary>
    public ChildProcess Silo(int silo) => _silos[silo] ?? throw new InvalidOperationException($"Silo {silo} was never started.");

    /// <summary>Starts or restarts a silo without waiting for it.</summary>
    public ChildProcess StartSilo(int silo, params string[] settings)
    {
        string[] arguments = ["serve", $"--Grid:RespPort={_ports[2]}", $"--Grid:RespAddress={Hosts[silo]}", .. _settings, .. settings];
        string[] command = _network is null
            ? [SiloBinary, .. arguments]
            : [.. _network.WithinSilo(silo), SiloBinary, .. arguments, $"--Grid:DataDirectory={DataOf(silo)}"];
        return _silos[silo] = Track(ChildProcess.Start(command[0], command[1..], DirectoryOf(silo), SiloEnvironment));
    }

    /// <summary>Starts a fourth silo from the settings of the first, without waiting for it.</summary>
    public ChildProcess StartExtraSilo()
    {
        string host = HostOf(SiloCount);
        string[] own = [$"--Silo:Name={host}", $"--Silo:Address={host}", "--Silo:HttpPort=0", $"--Grid:DataDirectory={DataOf(SiloCount)}"];
        return Track(ChildProcess.Start(SiloBinary, ["serve", .. _settings, .. own], DirectoryOf(0)));
    }

    /// <summary>Sends SIGKILL to a silo and waits for its exit.</summary>
    public Task KillAsync(int silo)
    {
        Silo(silo).Kill();
        return Silo(silo).ExitAsync(Until.Limit);
    }

    /// <summary>Connects <see cref="Admin"/>, and waits until every running silo has an in-sync copy of every shard.</summary>
    public async Task WaitUntilReadyAsync()
    {
        string file = Path.Combine(AdminDirectory, ServerConfiguration.FileName);
        ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(file, Overrides.Parse([], [])));
        ConnectPlan plan = ConnectPlan.Make(settings, [], Until.Limit, verbose: false);
        _admin ??= await ClusterConnection.OpenAsync(plan, TestContext.Current.CancellationToken);
        await Until.AnswersAsync("the cluster is ready", IsReadyAsync, () => Logs);
    }

    /// <summary>Adds a user with a password and grants such as <c>orders=data</c>.</summary>
    public async Task AddUserAsync(string name, string password, params string[] grants)
    {
        UserRecord user = new() { Name = name, Password = PasswordHash.Of(password, rounds: 1), Grants = [.. grants] };
        Assert.Null((await GrainOf<IUserGrain>().SetUserAsync(user, isNew: true)).Problem);
    }

    /// <summary>Returns the configuration of an application that calls <c>AddGridClient()</c>, by default as the administrator.</summary>
    public Dictionary<string, string?> ClientSettings(string user = "", string password = "") => new()
    {
        ["ConnectionStrings:grid"] = $"gateways={string.Join(',', Hosts.Select(host => $"{host}:{GatewayPort}"))}",
        [$"{GridSecurityOptions.Section}:Certificate"] = Path.Combine(Certificates, user.Length == 0 ? "admin.crt" : "client.crt"),
        [$"{GridSecurityOptions.Section}:Name"] = CertificateDirectory.SiloName,
        [$"{GridSecurityOptions.Section}:User"] = user,
        [$"{GridSecurityOptions.Section}:UserPassword"] = password,
    };

    /// <summary>Runs a <c>grid</c> command as the administrator.</summary>
    public Task<CommandOutcome> RunAsync(params string[] arguments) => OutcomeAsync(Start(arguments));

    /// <summary>Runs a <c>grid</c> command as the administrator, with one line on its standard input.</summary>
    public Task<CommandOutcome> RunWithInputAsync(string line, params string[] arguments)
    {
        string[] pipeline = ["-c", """printf '%s\n' "$0" | "$@" """, line, GridBinary.Path, .. WithTimeout(arguments)];
        return OutcomeAsync(Track(ChildProcess.Start("sh", pipeline, AdminDirectory)));
    }

    /// <summary>Starts a <c>grid</c> command as the administrator. It ends with the cluster at the latest.</summary>
    public ChildProcess Start(params string[] arguments) =>
        Track(ChildProcess.Start(GridBinary.Path, WithTimeout(arguments), AdminDirectory));

    public async ValueTask DisposeAsync()
    {
        if (_admin is not null)
            await _admin.DisposeAsync();
        foreach (ChildProcess process in _processes)
            await process.DisposeAsync();
        _home.Dispose();
    }

    private static async Task<SecureCluster> CreateAsync(string[] settings, ChaosNetwork? network, Func<SecureCluster, Task> setUp)
    {
        SecureCluster cluster = new(settings, network);
        try
        {
            await cluster.InitAsync();
            await setUp(cluster);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    private static async Task<CommandOutcome> OutcomeAsync(ChildProcess command) =>
        new(await command.ExitAsync(CommandTimeout), command.Output, command.Errors);

    /// <summary>Extends the default timeout, which a busy machine can exceed.</summary>
    private static string[] WithTimeout(string[] arguments)
    {
        const string Option = "--timeout";
        bool hasOption = CommandTree.Create().Parse(arguments).CommandResult.Command.Options.Any(static option => option.Name == Option);
        return hasOption && !arguments.Contains(Option) ? [.. arguments, Option, "60"] : arguments;
    }

    private async Task InitAsync()
    {
        string[] arguments = ["init", .. Hosts, $"--silo-port={SiloPort}", $"--gateway-port={GatewayPort}", $"--http-port={_ports[3]}"];
        (await OutcomeAsync(Track(ChildProcess.Start(GridBinary.Path, arguments, _home.Sub("."))))).Expect(ExitCode.Done);
    }

    private async Task<bool> IsReadyAsync()
    {
        int running = _silos.Count(static silo => silo is { HasExited: false });
        try
        {
            ClusterStatus status = await Admin.Operator.GetStatusAsync();
            return status.Shards.All(shard => shard.Primary is not null && shard.InSync.Count >= Math.Min(running, status.Replicas + 1));
        }
        catch (Exception failure) when (failure is OrleansException or TimeoutException or GridUnavailableException)
        {
            // The call went to a silo that is starting or was killed.
            return false;
        }
    }

    private T GrainOf<T>()
        where T : IGrainWithIntegerKey => Admin.Services.GetRequiredService<IGrainFactory>().GetGrain<T>(0);

    private ChildProcess Track(ChildProcess process)
    {
        lock (_processes)
            _processes.Add(process);
        return process;
    }
}
