using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Gives a silo in <c>WebApplicationFactory</c> its own folder in the data directory, and deletes that with the host.</summary>
/// <remarks>
/// Such a silo takes a free port, so no later one would find its data. In the directory itself, that data and the application's own
/// would look like the folders of a silo whose port has changed, and keep the next cluster from starting.
/// </remarks>
internal sealed class TestDataDirectory(SiloSetup setup, IServiceProvider services) : IPostConfigureOptions<GridOptions>, IDisposable
{
    private readonly string _name = $"test-{Guid.NewGuid():N}";
    private string? _folder;

    public void PostConfigure(string? name, GridOptions options)
    {
        if (string.IsNullOrWhiteSpace(options.DataDirectory) || setup.ClustersItself)
            return;
        if (services.GetRequiredService<HostSettings>() is not { PrefersFreePorts: true, HasAnyPort: true } settings)
            return;
        if (services.GetRequiredService<IOptions<EndpointOptions>>().Value.SiloPort != settings.Silo.SiloPort)
            return;
        options.DataDirectory = Path.Combine(options.DataDirectory, _name);
        _folder ??= Path.GetFullPath(options.DataDirectory);
    }

    public void Dispose()
    {
        try
        {
            if (_folder is not null)
                Directory.Delete(_folder, recursive: true);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The silo has never started, or a file is still open. No silo reads the folder again.
        }
    }
}
