using Grid.Client.Control;
using Grid.Security;

namespace Grid.Silo.Requests;

/// <summary>Executes the control calls of one connection. Thread-safe.</summary>
internal interface IControlSession
{
    /// <summary>Returns the result as JSON.</summary>
    /// <param name="method">The method.</param>
    /// <param name="body">Its arguments.</param>
    /// <param name="caller">The client, or null if it has not logged in.</param>
    Task<byte[]> ExecuteAsync(ControlMethod method, ReadOnlyMemory<byte> body, Caller? caller);

    /// <summary>Ends the connection's subscriptions.</summary>
    void End();
}
