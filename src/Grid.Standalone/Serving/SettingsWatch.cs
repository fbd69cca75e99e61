using Grid.Client.Security;
using Grid.Node.Time;
using Grid.Server.Configuration;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Serving;

/// <summary>
/// Polls the configuration file and applies changes in the <c>Grid</c> section to the running silo. If the file is invalid or missing, the
/// error is logged and the silo keeps its current settings.
/// </summary>
internal sealed partial class SettingsWatch(ServerSettings settings, GridSettings grid, TimeProvider time, ILogger<SettingsWatch> logger) : BackgroundService
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(1);

    private readonly SettingsReload _reload = new(grid);

    /// <summary>The state of the file when it was last applied or rejected, or null if it must be read again.</summary>
    private FileState? _known;

    /// <summary>The state of the file when it first failed to load.</summary>
    private FileState? _suspect;

    private bool _isReloadRequested;

    /// <summary>Makes the next poll apply the file even if it appears unchanged. Thread-safe.</summary>
    public void RequestReload() => Volatile.Write(ref _isReloadRequested, true);

    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (settings.Configuration.File is not { } file)
            return;
        _known = FileState.Of(file);
        using PeriodicTimer timer = new(PollPeriod, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stoppingToken))
            Poll(file);
    }

    /// <summary>Checks the file for changes. Never throws: an exception would stop the host and lose the silo's data.</summary>
    private void Poll(string file)
    {
        if (Interlocked.Exchange(ref _isReloadRequested, false))
            _known = null;
        FileState now = FileState.Of(file);
        if (now == _known)
            return;
        try
        {
            string? fault = Apply(file);
            if (fault is not null && now != _suspect)
            {
                // The file may be partially written, so check it again on the next poll.
                _suspect = now;
                return;
            }

            if (fault is not null)
                LogRefused(file, fault);
        }
        catch (Exception internalError)
        {
            LogFailed(internalError, file);
        }

        (_known, _suspect) = (now, null);
    }

    /// <returns>The error, or null if the settings were applied.</returns>
    private string? Apply(string file)
    {
        if (!Path.Exists(file))
            return "the file no longer exists.";
        try
        {
            SettingsReader reader = new(settings.Configuration.Reload());
            _reload.Apply(reader);
            if (reader.Errors.Count > 0)
                return SecretText.Mask(string.Join(" ", reader.Errors));
            foreach (string warning in reader.Warnings)
                LogWarning(warning);
            LogApplied(file);
            return null;
        }
        catch (CommandException unreadable)
        {
            return unreadable.Message;
        }
    }

    [LoggerMessage(EventId = 1505, Level = LogLevel.Information,
        Message = "{File} changed: applied the Grid section. Other sections are read only at startup")]
    private partial void LogApplied(string file);

    [LoggerMessage(EventId = 1506, Level = LogLevel.Error,
        Message = "{File} changed, but was not applied: {Faults} The silo keeps its current settings")]
    private partial void LogRefused(string file, string faults);

    [LoggerMessage(EventId = 1507, Level = LogLevel.Error, Message =
        "{File} changed, but an internal error occurred while applying it. The silo keeps running; change the file again or restart the " +
        "silo to apply all settings")]
    private partial void LogFailed(Exception internalError, string file);

    [LoggerMessage(EventId = 1508, Level = LogLevel.Warning, Message = "{Warning}")]
    private partial void LogWarning(string warning);

    /// <summary>The last write time and length of a file. The default value represents a missing file.</summary>
    private readonly record struct FileState(DateTime Written, long Length)
    {
        /// <summary>Reads the state, following symbolic links such as those of a mounted ConfigMap.</summary>
        public static FileState Of(string file)
        {
            try
            {
                FileInfo info = new(file);
                FileSystemInfo target = info.ResolveLinkTarget(returnFinalTarget: true) ?? info;
                return target is FileInfo { Exists: true } there ? new FileState(there.LastWriteTimeUtc, there.Length) : default;
            }
            catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
            {
                return default;
            }
        }
    }
}
