using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Xunit;

namespace Grid.Examples.Running;

/// <summary>A silo with an external client. It has no TLS and no users, which an Orleans client without Grid's services lacks.</summary>
public class ExampleGrid : IAsyncLifetime
{
    private readonly Stack<IHost> _hosts = [];

    /// <summary>The client.</summary>
    public IGrid Grid => _hosts.Peek().Services.GetRequiredService<IGrid>();

    /// <summary>The connection string for clients.</summary>
    public string ConnectionString { get; private set; } = "";

    public virtual async ValueTask InitializeAsync() => await StartAsync(Program.InsecureFreePorts, []);

    public virtual async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        foreach (IHost host in _hosts)
        {
            await host.StopAsync();
            host.Dispose();
        }
    }

    protected async Task StartAsync(string[] siloArguments, string[] clientArguments)
    {
        IHost silo = await StartHostAsync(siloArguments, Transactions.Register);
        ConnectionString = $"127.0.0.1:{silo.Services.GetRequiredService<IOptions<EndpointOptions>>().Value.GatewayPort}";
        await StartHostAsync([$"--ConnectionStrings:grid={ConnectionString}", .. clientArguments], static builder => builder.AddGridClient());
        await Program.RaiseFormatLevelAsync(Grid);
    }

    private async Task<IHost> StartHostAsync(string[] arguments, Action<HostApplicationBuilder> addGrid)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(arguments);
        addGrid(builder);
        builder.Services.Configure<GridClientOptions>(Program.UseLongTimeout);
        IHost host = builder.Build();
        _hosts.Push(host);
        await host.StartAsync();
        return host;
    }
}
