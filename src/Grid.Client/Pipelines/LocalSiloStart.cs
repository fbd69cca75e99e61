using Microsoft.Extensions.Logging;

namespace Grid.Client.Pipelines;

/// <summary>Tracks the startup of the silo in this process, to fail a call that keeps that silo from starting. Thread-safe.</summary>
/// <remarks>
/// The host does not reveal which service makes a call. Once a service of the application has started, a call may be its background work,
/// which can wait for the silo. Such a call only causes a warning.
/// </remarks>
internal sealed partial class LocalSiloStart
{
    /// <summary>How long a call waits for the startup to advance, because the caller may await the call only later.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(1);

    private readonly AsyncLocal<bool> _isInHost = new();
    private readonly Step _beforeHost = new(hasBackgroundWork: false);
    private readonly ILogger _logger;
    private volatile Step? _current;
    private volatile bool _canSend;

    public LocalSiloStart(ILogger<LocalSiloStart> logger)
    {
        _logger = logger;
        _current = _beforeHost;
    }

    /// <summary>Whether the silo can send messages.</summary>
    public bool CanSend => _canSend;

    public static GridUnavailableException CreateError() => new(
        "Grid was used before the silo of this application has started, so nothing was sent. Move the code after " +
        "'await app.StartAsync()', or into StartAsync of a hosted service that is registered after UseOrleans() and AddGrid().");

    /// <summary>Marks the caller's execution context as that of the host, which passes it on to its services.</summary>
    public void OnHostBegun()
    {
        _isInHost.Value = true;
        _current = null;
    }

    /// <summary>Records that the host is starting services that precede the silo.</summary>
    public void OnEarlierServices(bool hasBackgroundWork) => _current = new Step(hasBackgroundWork);

    public void OnSiloStarting() => _current = null;

    public void OnCanSend()
    {
        _current = null;
        _canSend = true;
    }

    /// <summary>Returns whether the silo cannot start until the caller continues.</summary>
    /// <param name="onBlocked">Runs if so, once for all concurrent callers.</param>
    public Task<bool> IsBlockedByCallerAsync(Action onBlocked)
    {
        if (_current is not { } step || (step != _beforeHost && !_isInHost.Value))
            return Task.FromResult(false);
        lock (step)
            return step.Check ??= CheckAsync(step, onBlocked);
    }

    private async Task<bool> CheckAsync(Step step, Action onBlocked)
    {
        await Task.Delay(GracePeriod).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        if (_current != step)
            return false;
        if (step.HasBackgroundWork)
        {
            LogWaiting();
            return false;
        }

        lock (step)
            step.Check = null;
        onBlocked();
        return true;
    }

    [LoggerMessage(EventId = 1290, Level = LogLevel.Warning,
        Message = "A Grid call is waiting for the silo, which starts after another hosted service. If that service awaits the call, it " +
            "will time out: register the service after UseOrleans() and AddGrid()")]
    private partial void LogWaiting();

    private sealed class Step(bool hasBackgroundWork)
    {
        public bool HasBackgroundWork => hasBackgroundWork;

        public Task<bool>? Check { get; set; }
    }
}
