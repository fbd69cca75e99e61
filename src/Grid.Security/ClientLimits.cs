using Grid.Client;
using Grid.Client.Contracts;
using Grid.Formats.Operations;
using Orleans.Serialization.Invocation;

namespace Grid.Security;

/// <summary>An amount of work that a client has sent.</summary>
/// <param name="Requests">The number of batches and plain calls.</param>
/// <param name="Bytes">Their total size.</param>
internal readonly record struct ClientWork(int Requests, long Bytes);

/// <summary>
/// Limits the work that each client has in flight at this silo, so that one client cannot starve the others. Excess requests are rejected
/// before they have any effect, and the client retries them.
/// </summary>
/// <remarks>
/// Thread-safe. Limits apply per connection; the client library opens one for Orleans calls and one for bundles. Without limits, a call
/// costs one read of the settings.
/// </remarks>
internal sealed class ClientLimits(IClientSettings settings, Callers callers, AuditLog audit, TimeProvider time)
{
    /// <summary>Matches how long the front keeps uncollected replies.</summary>
    private static readonly TimeSpan KeptTime = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<IdSpan, Load> _loads = [];
    private long _sweptAt = time.GetTimestamp();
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

    /// <summary>Admits a client's call to a front, or rejects its batches.</summary>
    public Task FrontAsync(IIncomingGrainCallContext call) => IsBounded(call) ? RunFrontAsync(call, ClientOf(call)) : call.Invoke();

    /// <summary>Admits or rejects a client's plain call to a keyspace.</summary>
    /// <exception cref="GridOverloadedException">The client has too much work in flight.</exception>
    public Task KeyspaceAsync(IIncomingGrainCallContext call) => IsBounded(call) ? RunPlainAsync(call, ClientOf(call)) : call.Invoke();

    /// <summary>Admits work from a client.</summary>
    /// <returns>The reason for rejection as a sentence, or null if the work is admitted. Admitted work counts until
    /// <see cref="Leave"/>.</returns>
    public string? Enter(IdSpan client, ClientWork work)
    {
        // Empty work is never released, so do not track it.
        if (work.Requests == 0)
            return null;
        (string Setting, string Reason)? refusal;
        lock (_lock)
        {
            Sweep();
            if (!_loads.TryGetValue(client, out Load? load))
                _loads.Add(client, load = new Load());
            refusal = WhyNot(load.Work, work);
            if (refusal is null)
                load.Work = new ClientWork(load.Work.Requests + work.Requests, load.Work.Bytes + work.Bytes);
        }

        if (refusal is var (setting, reason))
            audit.Limited(callers.Find(client.ToString()!)?.User ?? client.ToString()!, setting, reason);
        return refusal?.Reason;
    }

    /// <summary>Releases admitted work after it has been answered.</summary>
    public void Leave(IdSpan client, ClientWork work)
    {
        lock (_lock)
            Take(client, work);
    }

    private bool IsBounded(IIncomingGrainCallContext call) => IsOn && CallGate.IsOfClient(call);

    /// <summary>Returns the client that made a call, including calls made by one of the client's objects.</summary>
    private static IdSpan ClientOf(IIncomingGrainCallContext call)
    {
        IdSpan key = call.SourceId!.Value.Key;
        int mark = key.AsSpan().IndexOf((byte)Caller.ObjectMark);
        return mark > 0 ? new IdSpan(key.AsSpan()[..mark].ToArray()) : key;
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

    private async Task RunFrontAsync(IIncomingGrainCallContext call, IdSpan client)
    {
        ClientWork work;
        switch (call.Request.GetArgumentCount() == 1 ? call.Request.GetArgument(0) : null)
        {
            case BatchBundle bundle:
                work = WorkOf(bundle);
                if (Enter(client, work) is { } refusal)
                {
                    call.Response = Response.FromResult(RefuseAll(bundle, refusal));
                    return;
                }

                break;
            case long ticket when TryContinue(client, ticket, out work):
                break;
            default:
                await call.Invoke();
                return;
        }

        long next = 0;
        try
        {
            await call.Invoke();
            next = call.Result is BatchBundle answer ? answer.Ticket : 0;
        }
        finally
        {
            if (next == 0)
                Leave(client, work);
            else
                Keep(client, next, work);
        }
    }

    private async Task RunPlainAsync(IIncomingGrainCallContext call, IdSpan client)
    {
        ClientWork work = new(1, call.Request.GetArgumentCount() > 0 && call.Request.GetArgument(0) is SetRequest set ? set.Value.Length : 0);
        if (Enter(client, work) is { } refusal)
            throw new GridOverloadedException($"{refusal} The request was not executed. Try again later, or send less at a time.");
        try
        {
            await call.Invoke();
        }
        finally
        {
            Leave(client, work);
        }
    }

    /// <summary>Keeps a bundle's work in flight until the client collects the remaining replies.</summary>
    public void Keep(IdSpan client, long ticket, ClientWork work)
    {
        lock (_lock)
        {
            if (_loads.TryGetValue(client, out Load? load))
                load.Kept[ticket] = (work, time.GetTimestamp());
        }
    }

    /// <summary>Resumes the work kept for a ticket when the client collects the remaining replies.</summary>
    /// <returns>False if no work was kept for the ticket.</returns>
    public bool TryContinue(IdSpan client, long ticket, out ClientWork work)
    {
        lock (_lock)
        {
            (ClientWork Work, long Since) kept = default;
            bool isKept = _loads.TryGetValue(client, out Load? load) && load.Kept.Remove(ticket, out kept);
            work = kept.Work;
            return isKept;
        }
    }

    private void Take(IdSpan client, ClientWork work)
    {
        if (!_loads.TryGetValue(client, out Load? load))
            return;
        load.Work = new ClientWork(load.Work.Requests - work.Requests, load.Work.Bytes - work.Bytes);
        if (load.Work.Requests == 0)
            _loads.Remove(client);
    }

    /// <summary>Releases work whose replies were never collected because the client is gone.</summary>
    private void Sweep()
    {
        if (time.GetElapsedTime(_sweptAt) < KeptTime)
            return;
        _sweptAt = time.GetTimestamp();
        foreach ((IdSpan client, Load load) in _loads.ToArray())
        {
            foreach ((long ticket, (ClientWork work, _)) in load.Kept.Where(kept => time.GetElapsedTime(kept.Value.Since) >= KeptTime).ToArray())
            {
                load.Kept.Remove(ticket);
                Take(client, work);
            }
        }
    }

    /// <summary>Returns the amount of work in a bundle.</summary>
    public static ClientWork WorkOf(BatchBundle bundle)
    {
        long bytes = 0;
        for (int i = 0; i < bundle.Count; i++)
            bytes += bundle[i].Blob.Length;
        return new ClientWork(bundle.Count, bytes);
    }

    /// <summary>Builds the reply to a rejected bundle and releases the bundle's buffers.</summary>
    public static BatchBundle RefuseAll(BatchBundle bundle, string why)
    {
        BatchBundle refusals = new(bundle.Count);
        for (int i = 0; i < bundle.Count; i++)
            refusals.Add(bundle[i].Place, ReplyHeader.Refusal(BatchStatus.Overloaded, 0, why).HandOver());
        bundle.ReleaseReceived();
        return refusals;
    }

    /// <summary>The work that one client has in flight.</summary>
    private sealed class Load
    {
        /// <summary>The total.</summary>
        public ClientWork Work { get; set; }

        /// <summary>The partly answered work, keyed by the ticket for the remaining replies.</summary>
        public Dictionary<long, (ClientWork Work, long Since)> Kept { get; } = [];
    }
}
