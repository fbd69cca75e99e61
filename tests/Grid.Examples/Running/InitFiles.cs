using System.Diagnostics;
using System.Reflection;
using Grid.Cluster.Tests.Server;
using Microsoft.Extensions.Configuration;
using Xunit;

namespace Grid.Examples.Running;

/// <summary>The settings that <c>grid init --embedded</c> writes, as command-line arguments: the production profile, TLS and users.</summary>
internal static class InitFiles
{
    private static readonly string[] Hosts = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];

    /// <summary>Fewer shards and no final drain save time, and the timeouts tolerate a busy machine.</summary>
    private static readonly string[] TestSettings =
    [
        "--Grid:ShardCount=4", "--Grid:DrainMs=0", "--Grid:ProbeTimeoutMs=5000", "--Grid:ProbesMissedMax=10", "--Silo:StartWaitSeconds=300",
        "--urls=http://127.0.0.1:0",
    ];

    private static string _directory = "";

    /// <summary>The credentials of the running test's user.</summary>
    public static string[] ClientArguments => GuideUsers.LogIn(GuideUsers.Current, AdministratorArguments);

    private static string[] AdministratorArguments =>
    [
        .. Read(Path.Combine(_directory, "grid-cluster", "admin"), "silo.json")
            .Where(static argument => argument.StartsWith("--Security:", StringComparison.Ordinal)),
    ];

    public static async Task CreateAsync(string directory)
    {
        string server = typeof(InitFiles).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static metadata => metadata.Key == "GridServer").Value!;
        ProcessStartInfo start = new("dotnet", [server, "init", .. Hosts, "--embedded", "--output", directory])
        {
            RedirectStandardOutput = true,
        };
        using Process init = Process.Start(start)!;
        await init.WaitForExitAsync().WaitAsync(Program.WaitLimit);
        Assert.Equal(0, init.ExitCode);
        _directory = directory;
    }

    /// <summary>Returns the arguments of each silo of a new cluster, which has its own ports and data.</summary>
    public static string[][] NewCluster()
    {
        int[] ports = Ports.Free(2);
        string[] shared =
        [
            .. Read(_directory, "appsettings.Production.json"),
            .. TestSettings,
            $"--ConnectionStrings:grid=silos={ListWith(ports[0])};gateways={ListWith(ports[1])}",
            $"--Silo:SiloPort={ports[0]}",
            $"--Silo:GatewayPort={ports[1]}",
        ];
        return [.. Hosts.Select(ArgumentsOf)];

        string[] ArgumentsOf(string host) =>
            [.. shared, $"--Silo:Address={host}", $"--Silo:Name={host}", $"--Grid:DataDirectory={_directory}/{host}-{ports[0]}"];
    }

    private static string ListWith(int port) => string.Join(',', Hosts.Select(host => $"{host}:{port}"));

    private static string[] Read(string directory, string file) =>
    [
        .. from setting in new ConfigurationBuilder().AddJsonFile(Path.Combine(directory, file)).Build().AsEnumerable()
           where setting.Value is not null
           select $"--{setting.Key}={(setting.Key == "Security:Certificate" ? Path.Combine(directory, setting.Value!) : setting.Value)}",
    ];
}
