using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Hosting;

/// <summary>Explains once per start, in the Development environment, how to keep data across restarts.</summary>
internal sealed partial class PersistenceHint(IOptions<GridOptions> options, ILogger<PersistenceHint> logger, IHostEnvironment? environment = null)
    : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (environment?.IsDevelopment() == true && options.Value is { HoldsData: true, DataDirectory.Length: 0 })
            LogInMemoryOnly();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    [LoggerMessage(EventId = 1908, Level = LogLevel.Information,
        Message = "Grid keeps its data only in memory, so entries, sessions and Data Protection " +
        "keys are lost when the last silo stops. To keep them, set Grid:DataDirectory, for example in appsettings.Development.json")]
    private partial void LogInMemoryOnly();
}
