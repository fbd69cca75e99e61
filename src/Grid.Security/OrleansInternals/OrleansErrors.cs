namespace Grid.Security.OrleansInternals;

/// <summary>Recognizes the errors of a silo that Orleans distinguishes only by their messages.</summary>
internal static class OrleansErrors
{
    /// <summary>Returns whether the gateway has refused a handshake, because the peer is not a client or is in another cluster.</summary>
    public static bool IsRefusedHandshake(Exception failure) =>
        failure is InvalidOperationException && failure.Message.StartsWith("Unexpected ", StringComparison.Ordinal);

    /// <summary>Returns whether the gateway has refused a client of another cluster.</summary>
    public static bool IsOtherCluster(Exception failure) =>
        failure is InvalidOperationException && failure.Message.StartsWith("Unexpected cluster id", StringComparison.Ordinal);

    /// <summary>Returns whether a silo has rejected a call to a grain service that it does not run.</summary>
    public static bool IsMissingService(Exception failure) =>
        failure is OrleansMessageRejectionException && failure.Message.Contains("not active on this silo", StringComparison.Ordinal);
}
