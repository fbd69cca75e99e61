using System.Diagnostics;
using System.Net;
using System.Reflection;
using System.Text.Json;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Examples.Running;

/// <summary>The users of the shared cluster and their clients: one for each <see cref="Guide"/>, and a second team.</summary>
internal static class GuideUsers
{
    public const string Password = "example-password";

    /// <summary>The user of the second team, which has its own scope.</summary>
    public const string Rival = "rival";

    /// <summary>The user that the certificate of all clients names, if they send no password.</summary>
    public const string Administrator = "";

    private static readonly Dictionary<string, RunningProgram> Clients = [];
    private static string _directory = "";
    private static IPEndPoint[] _gateways = [];

    /// <summary>The Redis port of every silo.</summary>
    public static int RedisPort { get; } = Ports.Free(1)[0];

    /// <summary>The folder with the clients' certificate.</summary>
    public static string Certificates => Path.Combine(_directory, "grid-cluster", "admin");

    /// <summary>The user of the running test.</summary>
    public static string Current => TestContext.Current.TestClass?.TestClassName switch
    {
        null => Administrator,
        var name when name == typeof(SecondTeamTests).FullName => Rival,
        var name => Array.Find(Guide.All, guide => guide.Examples.Any(example => example.FullName == name))?.Name
            ?? throw new InvalidOperationException($"Add {name} to its guide in {nameof(Guide)}.{nameof(Guide.All)}, with its grants."),
    };

    public static IGrid GridOf(string user) => Clients[user].Grid;

    /// <summary>Adds a user's login to the administrator's arguments.</summary>
    public static string[] LogIn(string user, string[] administrator)
    {
        string certificate = administrator.Single(static argument => argument.Contains(":Certificate=", StringComparison.Ordinal));
        string section = certificate[..certificate.IndexOf(":Certificate=", StringComparison.Ordinal)];
        return user == Administrator ? administrator : [.. administrator, $"{section}:User={user}", $"{section}:UserPassword={Password}"];
    }

    /// <summary>Creates the users as an operator does, and starts their clients.</summary>
    public static async Task StartAsync(string directory, IPEndPoint[] gateways, string[] administrator)
    {
        _directory = directory;
        _gateways = gateways;
        string users = Path.Combine(directory, "users.json");
        await File.WriteAllTextAsync(Path.Combine(directory, "password"), Password);
        await File.WriteAllTextAsync(users, JsonSerializer.Serialize(Guide.All.ToDictionary(
            static guide => guide.Name,
            static guide => new { grants = guide.Grants.Split(' '), passwordFile = "password" })));
        await RunGridAsync("user", "apply", users);
        await RunGridAsync("user", "add", Rival, "scope/rival.*=data,administer");

        // One at a time, because a silo limits the password checks in progress.
        foreach (string user in (string[])[Administrator, Rival, .. Guide.All.Select(static guide => guide.Name)])
            Clients.Add(user, await Program.StartAsync(RunClientAsync, LogIn(user, administrator)));
    }

    public static Task StopAsync() => Program.StopClusterAsync([.. Clients.Values]);

    private static async Task RunGridAsync(params string[] command)
    {
        string server = typeof(GuideUsers).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static metadata => metadata.Key == "GridServer").Value!;
        string[] connection = ["--config", Path.Combine(Certificates, "silo.json"), "--gateway", $"{_gateways[0]}", "--timeout", "300"];
        ProcessStartInfo start = new("dotnet", [server, .. command, .. connection]) { RedirectStandardInput = true };
        using Process grid = Process.Start(start)!;
        await grid.StandardInput.WriteLineAsync(Password);
        grid.StandardInput.Close();
        await grid.WaitForExitAsync().WaitAsync(Program.WaitLimit);
        Assert.Equal(0, grid.ExitCode);
    }

    private static Task RunClientAsync(string[] args)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.AddGridClient();
        return builder.Build().RunAsync();
    }
}
