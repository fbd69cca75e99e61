
namespace Grid.Streams.Queues;

/// <summary>The options and services that all streams of a provider share.</summary>
internal sealed record StreamSetting(
    GridStreamOptions Options,
    TimeProvider Time,
    StreamInstruments? Instruments,
    IGridStreamFaults? Faults,
    Action<StreamId, GridStreamFailureReason> OnFailed)
{
    /// <summary>The routes to the consumers' silos, or null if there are none.</summary>
    public IDirectRoutes? DirectRoutes { get; init; }

    /// <summary>Whether the streams are produced by other silos.</summary>
    public bool IsInbound { get; private init; }

    /// <summary>Returns the setting for the streams of other silos, which count the items and inject the faults themselves.</summary>
    public StreamSetting ForInbound() => this with { IsInbound = true, Instruments = null, Faults = null };
}

/// <summary>Signals a stream's pulling agent. It is called under the stream's lock and must not block.</summary>
internal interface IAgentSignal
{
    /// <summary>Signals that a stream has items to deliver.</summary>
    void Ring(StreamQueue stream);

    /// <summary>Asks the agent to check whether it can unsubscribe from an idle stream.</summary>
    void Nudge();
}
