using System.Net.Sockets;
using Grid.Node.Time;
using Grid.Silo;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Hosting.Systemd;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Serving;

/// <summary>Reports the silo's readiness to systemd.</summary>
/// <remarks><see cref="SystemdLifetime"/> would report readiness when the host has started, before the silo has its copies.</remarks>
internal sealed partial class SystemdReadiness(
    GridHealth health, IHostApplicationLifetime lifetime, TimeProvider time, ILoggerFactory loggers) : BackgroundService
{
    /// <summary>Keeps a message below the 4 KiB from which systemd discards it.</summary>
    private const int MaxStatusLength = 1000;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(1);

    private readonly string _path = SocketPath;
    private readonly SystemdNotifier _systemd = new();
    private readonly ILogger _logger = loggers.CreateLogger("Grid.Server.Serving.SystemdNotifier");
    private string _sent = "";
    private bool _hasFailed;

    /// <summary>The path of systemd's socket, or an empty string. A leading <c>@</c> denotes an abstract socket.</summary>
    public static string SocketPath => Environment.GetEnvironmentVariable("NOTIFY_SOCKET") ?? "";

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, lifetime.ApplicationStopping);
        while (!stopping.IsCancellationRequested)
        {
            Send(DescribeState());
            await Task.Delay(PollPeriod, AlignedTime.Of(time), stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Send("STOPPING=1\nSTATUS=Stopping");
    }

    private string DescribeState()
    {
        string obstacles = string.Join("; ", health.Obstacles()).ReplaceLineEndings(" ");
        if (obstacles.Length > 0)
            return $"STATUS=Not ready: {obstacles[..Math.Min(obstacles.Length, MaxStatusLength)]}";
        return lifetime.ApplicationStarted.IsCancellationRequested ? "READY=1\nSTATUS=Ready" : "STATUS=Starting";
    }

    /// <summary>Sends a state unless systemd has it. After a failure, the next poll retries.</summary>
    private void Send(string state)
    {
        if (state == _sent)
            return;
        try
        {
            _systemd.Notify(new ServiceState(state));
            _sent = state;
        }
        catch (Exception failure) when (failure is SocketException or ArgumentException)
        {
            if (!_hasFailed)
                LogFailed(_path, failure.Message);
            _hasFailed = true;
        }
    }

    [LoggerMessage(EventId = 1531, Level = LogLevel.Warning, Message = "Failed to notify systemd at {Path} (NOTIFY_SOCKET): {Reason}")]
    private partial void LogFailed(string path, string reason);
}
