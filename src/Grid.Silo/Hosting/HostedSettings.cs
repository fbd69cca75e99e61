using Grid.Client.Security;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;

namespace Grid.Silo.Hosting;

/// <summary>
/// Applies the <c>Grid</c> section to an embedded silo whenever the configuration is reloaded. Invalid settings are logged and the silo
/// keeps its current ones. Settings made in code still take precedence.
/// </summary>
internal sealed partial class HostedSettings(
    HostSettings host,
    IOptionsFactory<GridOptions> factory,
    GridSettings settings,
    ILogger<HostedSettings> logger) : IHostedService, IDisposable
{
    private readonly Lock _lock = new();
    private readonly SettingsReload _reload = new(settings, factory);
    private string[] _warnings = [];
    private IDisposable? _watch;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _watch = ChangeToken.OnChange(host.Configuration.GetReloadToken, Apply);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken)
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose() => _watch?.Dispose();

    /// <summary>Runs on the configuration reload thread, so invalid settings must not throw.</summary>
    private void Apply()
    {
        lock (_lock)
        {
            SectionReader reader = new(host.Configuration);
            string changed = string.Join(", ", _reload.Apply(reader));
            if (reader.Errors.Count > 0)
                LogRefused(SecretText.Mask(string.Join(' ', reader.Errors)));
            else if (changed.Length > 0)
                LogChanged(changed);
            foreach (string warning in reader.Warnings.Except(_warnings))
                LogWarning(warning);
            _warnings = [.. reader.Warnings];
        }
    }

    [LoggerMessage(EventId = 1901, Level = LogLevel.Information, Message = "Applied changed settings from the configuration: {Changed}")]
    private partial void LogChanged(string changed);

    [LoggerMessage(EventId = 1902, Level = LogLevel.Warning,
        Message = "The changed configuration is invalid; the silo keeps its current settings. {Faults}")]
    private partial void LogRefused(string faults);

    [LoggerMessage(EventId = 1900, Level = LogLevel.Warning, Message = "{Warning}")]
    private partial void LogWarning(string warning);
}
