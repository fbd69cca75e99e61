using Grid.Client;
using Grid.Client.Contracts;

namespace Grid.Security;

/// <summary>The requests that share one limit.</summary>
/// <param name="Client">The client's connection.</param>
/// <param name="IsForPolls">Whether the requests are polls for changes, which wait for long and must not keep out the others.</param>
internal readonly record struct ClientAccount(IdSpan Client, bool IsForPolls = false);

/// <summary>
/// Limits the work that each client has in flight at this silo, so that one client cannot starve the others. Excess requests are rejected
/// before they have any effect, and the client retries them.
/// </summary>
/// <remarks>
/// Thread-safe. Limits apply per connection; a client opens one for each lane, or uses that of its Orleans client. Without limits, a call
/// costs one read of the settings.
/// </remarks>
internal sealed class ClientLimits(IClientSettings settings, Callers callers, AuditLog audit)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ClientAccount, ClientWork> _loads = [];
    private long _connections, _requests, _bytes;

    /// <summary>Whether the number or size of requests is limited.</summary>
    public bool IsOn => settings.ClientRequestsMax > 0 || settings.ClientBytesMax > 0;

    /// <summary>Whether the number of connections is limited.</summary>
    public bool BoundsConnections => settings.ClientConnectionsMax > 0;

    /// <summary>The number of rejections for each limit.</summary>
    public (long Connections, long Requests, long Bytes) Refused => (Volatile.Read(ref _connections), Volatile.Read(ref _requests), Volatile.Read(ref _bytes));

    /// <summary>Checks a connection count against the limit.</summary>
    /// <returns>The reason for rejection as a clause, or null if the count is allowed.</returns>
    public string? RefuseConnection(int connections)
    {
        int most = settings.ClientConnectionsMax;
        if (most == 0 || connections <= most)
            return null;
        Interlocked.Increment(ref _connections);
        return $"the limit of {most} connections to this silo has been reached (Grid:{nameof(settings.ClientConnectionsMax)})";
    }

    /// <summary>Returns the account of the client that made a call, including calls made by one of the client's objects.</summary>
    public static ClientAccount AccountOf(IIncomingGrainCallContext call)
    {
        IdSpan key = call.SourceId!.Value.Key;
        int mark = key.AsSpan().IndexOf((byte)Caller.ObjectMark);
        return new ClientAccount(mark > 0 ? new IdSpan(key.AsSpan()[..mark].ToArray()) : key);
    }

    /// <summary>Admits or rejects a client's plain call to a keyspace.</summary>
    /// <exception cref="GridOverloadedException">The client has too much work in flight.</exception>
    public Task KeyspaceAsync(IIncomingGrainCallContext call) => IsOn && CallGate.IsOfClient(call) ? RunPlainAsync(call) : call.Invoke();

    /// <summary>Admits a request from a client.</summary>
    /// <param name="account">The account that the request counts toward.</param>
    /// <param name="bytes">The size of the request.</param>
    /// <param name="quota">Dispose it once, when the request is answered. Null if the request does not count.</param>
    /// <returns>The reason for rejection as a sentence, or null if the request is admitted.</returns>
    public string? Enter(ClientAccount account, int bytes, out IDisposable? quota)
    {
        quota = null;
        if (!IsOn)
            return null;
        ClientWork work = new(1, bytes);
        (string Setting, string Reason)? refusal;
        lock (_lock)
        {
            ClientWork load = _loads.GetValueOrDefault(account);
            refusal = WhyNot(load, work);
            if (refusal is null)
                _loads[account] = new ClientWork(load.Requests + 1, load.Bytes + bytes);
        }

        if (refusal is var (setting, reason))
            audit.Limited(callers.Find(account.Client.ToString()!)?.User ?? account.Client.ToString()!, setting, reason);
        else
            quota = new Quota(this, account, work);
        return refusal?.Reason;
    }

    private void Leave(ClientAccount account, ClientWork work)
    {
        lock (_lock)
        {
            if (_loads.Remove(account, out ClientWork load) && load.Requests > work.Requests)
                _loads[account] = new ClientWork(load.Requests - work.Requests, load.Bytes - work.Bytes);
        }
    }

    /// <summary>Always admits work from an idle client, because an oversized request could otherwise never succeed.</summary>
    private (string Setting, string Reason)? WhyNot(ClientWork there, ClientWork work)
    {
        if (there.Requests == 0)
            return null;
        if (settings.ClientRequestsMax > 0 && there.Requests + work.Requests > settings.ClientRequestsMax)
        {
            _requests++;
            return Exceeded($"{there.Requests} requests", settings.ClientRequestsMax, nameof(settings.ClientRequestsMax));
        }

        if (settings.ClientBytesMax > 0 && there.Bytes + work.Bytes > settings.ClientBytesMax)
        {
            _bytes++;
            return Exceeded($"{there.Bytes} bytes of requests", settings.ClientBytesMax, nameof(settings.ClientBytesMax));
        }

        return null;

        static (string, string) Exceeded(string inFlight, long limit, string setting) =>
            (setting, $"The client has {inFlight} in flight at this silo; the limit is {limit} (Grid:{setting}).");
    }

    private async Task RunPlainAsync(IIncomingGrainCallContext call)
    {
        int bytes = call.Request.GetArgumentCount() > 0 && call.Request.GetArgument(0) is SetRequest set ? set.Value.Length : 0;
        if (Enter(AccountOf(call), bytes, out IDisposable? quota) is { } refusal)
            throw new GridOverloadedException($"{refusal} The request was not executed. Try again later, or send less at a time.");
        using (quota)
            await call.Invoke();
    }

    private readonly record struct ClientWork(int Requests, long Bytes);

    private sealed class Quota(ClientLimits limits, ClientAccount account, ClientWork work) : IDisposable
    {
        public void Dispose() => limits.Leave(account, work);
    }
}
