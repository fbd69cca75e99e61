using System.Net;
using Grid.Client;
using Grid.DurableStreams;
using Grid.OrleansProviders;
using Microsoft.Extensions.Hosting;
using Xunit;

[assembly: AssemblyFixture(typeof(RunningGrid))]

namespace Grid.Examples.Running;

/// <summary>The cluster from <c>grid init</c> that the examples of clients share. Each connects as the user of its guide.</summary>
public sealed class RunningGrid : IAsyncLifetime
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("grid-examples-");
    private RunningProgram[] _silos = [];

    /// <summary>The client of the running test's user.</summary>
    public IGrid Grid => GuideUsers.GridOf(GuideUsers.Current);

    internal IPEndPoint[] Gateways => [.. _silos.Select(static silo => silo.Gateway)];

    /// <summary>The command-line arguments of another client.</summary>
    internal string[] ClientArguments => [.. InitFiles.ClientArguments, $"--ConnectionStrings:grid={string.Join<IPEndPoint>(',', Gateways)}"];

    public async ValueTask InitializeAsync()
    {
        // Silos remember their peers in this folder by port and cluster name. A private folder keeps out the peers of other tests.
        Environment.SetEnvironmentVariable("XDG_DATA_HOME", _data.FullName);
        await InitFiles.CreateAsync(_data.FullName);
        string[] redis = [$"--Grid:RespPort={GuideUsers.RedisPort}", "--Grid:RespKeyspaceEvents=KA"];
        _silos = await Program.StartClusterAsync(RunSiloAsync, redis);
        await GuideUsers.StartAsync(_data.FullName, Gateways, ClientArguments);
    }

    public async ValueTask DisposeAsync()
    {
        await GuideUsers.StopAsync();
        await Program.StopClusterAsync(_silos);
        _data.Delete(recursive: true);
    }

    private static Task RunSiloAsync(string[] args)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
        builder.Configuration["Grid:RespAddress"] = builder.Configuration["Silo:Address"];
        Transactions.Register(builder);
        builder.UseOrleans(static silo => silo.AddGridGrainStorageAsDefault().AddGridDurableStreams("events"));
        return builder.Build().RunAsync();
    }
}
