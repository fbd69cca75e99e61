using System.Diagnostics;
using System.Reflection;
using Microsoft.Extensions.Configuration;
using Xunit;

namespace Grid.Examples.Running;

/// <summary>The certificates and the administrator that <c>grid init --embedded</c> creates, as command-line arguments.</summary>
internal static class InitFiles
{
    public static string[] SiloArguments { get; private set; } = [];

    public static string[] ClientArguments { get; private set; } = [];

    public static async Task CreateAsync(string directory)
    {
        string server = typeof(InitFiles).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static metadata => metadata.Key == "GridServer").Value!;
        ProcessStartInfo start = new("dotnet", [server, "init", "127.0.0.1,127.0.0.2,127.0.0.3", "--embedded", "--output", directory])
        {
            RedirectStandardOutput = true,
        };
        using Process init = Process.Start(start)!;
        await init.WaitForExitAsync().WaitAsync(Program.WaitLimit);
        Assert.Equal(0, init.ExitCode);
        SiloArguments = ReadSecurity(directory, "appsettings.Production.json");
        ClientArguments = ReadSecurity(Path.Combine(directory, "grid-cluster", "admin"), "silo.json");
    }

    private static string[] ReadSecurity(string directory, string file) =>
    [
        .. from setting in new ConfigurationBuilder().AddJsonFile(Path.Combine(directory, file)).Build().GetSection("Security").GetChildren()
           select $"--{setting.Path}={(setting.Key == "Certificate" ? Path.Combine(directory, setting.Value!) : setting.Value)}",
    ];
}
