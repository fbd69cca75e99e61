namespace Grid.Client.Routes;

/// <summary>Fails grain calls whose silo is gone, which Orleans would let run into the response timeout.</summary>
internal interface ICallWatch
{
    /// <summary>Starts a call and watches it. An exception from <paramref name="call"/> itself is thrown synchronously.</summary>
    /// <param name="call">Starts the call.</param>
    /// <param name="holdTime">How long the grain normally holds the call, if it is a long poll.</param>
    ValueTask<T> CallAsync<T>(Func<ValueTask<T>> call, TimeSpan holdTime = default);
}
