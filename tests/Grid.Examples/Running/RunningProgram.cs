using System.Net;
using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Examples.Running;

/// <summary>A program whose host has started. Disposing of it stops the host, and waits for the program's end.</summary>
internal sealed class RunningProgram(IHost host, Task running) : IAsyncDisposable
{
    private readonly IHostApplicationLifetime _lifetime = host.Services.GetRequiredService<IHostApplicationLifetime>();

    public IHost Host => host;

    public IGrid Grid => host.Services.GetRequiredService<IGrid>();

    /// <summary>The gateway of the program's silo.</summary>
    public IPEndPoint Gateway => host.Services.GetRequiredService<ILocalSiloDetails>().GatewayAddress.Endpoint;

    public async ValueTask DisposeAsync()
    {
        _lifetime.StopApplication();
        await running;
    }
}
