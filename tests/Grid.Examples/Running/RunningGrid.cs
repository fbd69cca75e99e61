using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Xunit;

[assembly: AssemblyFixture(typeof(RunningGrid))]

namespace Grid.Examples.Running;

/// <summary>A single-silo grid that the examples share.</summary>
public sealed class RunningGrid : IAsyncLifetime
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("grid-examples-");
    private IHost? _host;

    /// <summary>The grid.</summary>
    public IGrid Grid => _host!.Services.GetRequiredService<IGrid>();

    /// <summary>The connection string for clients.</summary>
    public string ConnectionString => $"127.0.0.1:{_host!.Services.GetRequiredService<IOptions<EndpointOptions>>().Value.GatewayPort}";

    public async ValueTask InitializeAsync()
    {
        // Silos remember their peers in this folder by port and cluster name. A private folder keeps out the peers of other tests.
        Environment.SetEnvironmentVariable("XDG_DATA_HOME", _data.FullName);
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(Program.FreePorts);
        Transactions.Register(builder);
        builder.Services.Configure<GridClientOptions>(Program.UseLongTimeout);
        _host = builder.Build();
        await _host.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        if (_host is not null)
        {
            await _host.StopAsync();
            _host.Dispose();
        }

        _data.Delete(recursive: true);
    }
}
