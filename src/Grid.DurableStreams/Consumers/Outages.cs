using Grid.Client;
using Grid.DurableStreams.OrleansInternals;
using Orleans.Runtime.Messaging;
using Orleans.Storage;
using Orleans.Streams;

namespace Grid.DurableStreams.Consumers;

/// <summary>Recognizes the errors that come from the cluster or from back pressure, which cost an event no attempt.</summary>
internal static class Outages
{
    /// <summary>Returns whether an outage is the cause of a handler's exception.</summary>
    public static bool FailedHandler(Exception? error) => error switch
    {
        null => false,
        GridUnavailableException or GridTimeoutException or GridIndeterminateException or GridNotEnoughReplicasException => true,
        GridOverloadedException or SiloUnavailableException or ConnectionFailedException or GatewayTooBusyException => true,
        OrleansMessageRejectionException { InnerException: null } or GridCommandException { Code: "LOADING" } => true,
        AggregateException all => all.InnerExceptions.Count > 0 && all.InnerExceptions.All(FailedHandler),
        _ => FailedHandler(error.InnerException),
    };

    /// <summary>Returns whether an outage has failed a call. Orleans wraps the errors of activations, so the root cause decides.</summary>
    public static bool FailedCall(Exception error) => FailedHandler(error) || error.GetBaseException() switch
    {
        DataNotAvailableException or InconsistentStateException or BadProviderConfigException => false,
        var cause when OrleansConventions.IsFromActivation(cause) => false,
        OrleansException or OperationCanceledException => true,
        var cause => LeftCallUnanswered(cause),
    };

    /// <summary>Returns whether the consumer may have started to handle a failed call.</summary>
    public static bool LeftCallUnanswered(Exception error) =>
        error is SiloUnavailableException || OrleansConventions.IsResponseTimeout(error);
}
