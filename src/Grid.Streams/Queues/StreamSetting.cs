
namespace Grid.Streams.Queues;

/// <summary>The options and services that all streams of a provider share.</summary>
internal sealed record StreamSetting(
    GridStreamOptions Options,
    TimeProvider Time,
    StreamInstruments Instruments,
    IGridStreamFaults? Faults,
    Action<StreamId, GridStreamFailureReason> OnFailed)
{
    /// <summary>The routes that replace pulling agents, or null if there are none.</summary>
    public IDirectRoutes? DirectRoutes { get; init; }
}

/// <summary>Signals a stream's pulling agent. It is called under the stream's lock and must not block.</summary>
internal interface IAgentSignal
{
    /// <summary>Signals that there are items to deliver.</summary>
    void Ring();

    /// <summary>Asks the agent to check whether it can unsubscribe from an idle stream.</summary>
    void Nudge();
}
