namespace Grid.Resp.Sessions;

/// <summary>The setting <c>timeout</c>, which closes the connections that have sent nothing and expect nothing.</summary>
/// <remarks>Thread-safe, except that calls of <see cref="Set"/> must not overlap.</remarks>
internal sealed class IdleTimeout(TimeProvider time) : IDisposable
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    /// <summary>The timestamp at which each client was last seen waiting. Its idle time starts only after that wait.</summary>
    private volatile Dictionary<long, long> _waitingAt = [];
    private ITimer? _timer;

    /// <summary>The timeout, or 0 if there is none.</summary>
    public int Seconds { get; private set; }

    public void Set(int seconds, RespClients clients)
    {
        _timer?.Dispose();
        Seconds = seconds;
        _timer = seconds > 0 ? time.CreateTimer(_ => CloseIdle(clients, TimeSpan.FromSeconds(seconds)), null, Period, Period) : null;
    }

    public void Dispose() => _timer?.Dispose();

    private void CloseIdle(RespClients clients, TimeSpan timeout)
    {
        (long now, Dictionary<long, long> waitingAt) = (time.GetTimestamp(), []);
        foreach (RespSession client in clients.All)
        {
            ClientState state = client.State;
            bool isWaiting = !client.Replies.IsDrained || state.IsSubscribed || state.Monitor is not null;
            waitingAt[state.Id] = isWaiting ? now : _waitingAt.GetValueOrDefault(state.Id, state.CreatedAt);
            if (time.GetElapsedTime(Math.Max(state.ActiveAt, waitingAt[state.Id]), now) >= timeout + Period)
                client.End();
        }

        _waitingAt = waitingAt;
    }
}
