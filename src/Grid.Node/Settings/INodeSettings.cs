namespace Grid.Node.Settings;

/// <summary>The settings of a running node. Thread-safe.</summary>
internal interface INodeSettings
{
    /// <summary>Raised after every change, on the thread that made it. The next change waits for the handlers.</summary>
    event Action? Changed;

    /// <summary>The current settings.</summary>
    NodeOptions Current { get; }
}
