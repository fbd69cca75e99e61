namespace Grid.Client.Pipelines;

/// <summary>Tracks the startup of the silo in this process, to explain the failure of a call that comes too early. Thread-safe.</summary>
internal sealed class LocalSiloStart
{
    /// <summary>How long a call waits for the host to start. The caller may start the host before it awaits the call.</summary>
    public static readonly TimeSpan HostGracePeriod = TimeSpan.FromSeconds(1);

    private volatile bool _hasHostBegun;
    private volatile bool _canSend;

    /// <summary>Whether the host has begun to start its services.</summary>
    public bool HasHostBegun => _hasHostBegun;

    /// <summary>Whether the silo can send messages.</summary>
    public bool CanSend => _canSend;

    public static GridUnavailableException CreateError() => new(
        "Grid was used before the silo of this application has started, so nothing was sent. Move the code after " +
        "'await app.StartAsync()', or into a hosted service that is registered after UseOrleans() and AddGrid().");

    public void OnHostBegun() => _hasHostBegun = true;

    public void OnCanSend() => _canSend = true;
}
