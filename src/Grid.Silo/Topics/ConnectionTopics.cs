using Grid.Client.Contracts;
using Grid.Security;
using Grid.Security.Users;
using Grid.Storage;

namespace Grid.Silo.Topics;

/// <summary>
/// Hosts the <see cref="TopicSession"/> of a direct connection, as <see cref="TopicGrain"/> does for grain calls. Thread-safe.
/// </summary>
/// <remarks>A connection has one session at a time. The calls of an earlier one find that it is not open.</remarks>
internal sealed class ConnectionTopics(TopicHub hub, TopicSessionLimit limit, AuditLog audit, PagePool pages, TimeProvider time)
{
    /// <summary>Runs one step at a time, as a grain's scheduler does.</summary>
    private readonly TaskFactory _turns = new(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);
    private TopicSession? _session;
    private ITimer? _idleCheck;
    private long _number;
    private bool _wasUsed;

    public Task OpenAsync(long number) => _turns.StartNew(() =>
    {
        if (number <= _number)
            return;
        EndSession();
        if (!limit.TryEnter())
            throw TopicSessionLimit.CreateError();
        _number = number;
        _wasUsed = true;
        _session = new TopicSession(hub, pages.Memory.Retained.TopicMessages, time, audit.Denied);
        _idleCheck = time.CreateTimer(_ => _turns.StartNew(CloseIfIdle), null, TopicGrain.IdleCheckPeriod, TopicGrain.IdleCheckPeriod);
    });

    public Task<TopicResult[]?> ExecuteAsync(long number, KnownUser? user, TopicRequest[] requests) =>
        RunAsync(number, user, session => Task.WhenAll(requests.Select(session.ExecuteAsync)));

    public Task<TopicDelivery[]?> PollAsync(long number, KnownUser? user) => RunAsync(number, user, static session => session.PollAsync());

    public Task CloseAsync(long number) => _turns.StartNew(() =>
    {
        if (number == _number)
            EndSession();
    });

    /// <summary>Ends the session and prevents further ones, because the connection has closed.</summary>
    public Task EndAsync() => _turns.StartNew(() =>
    {
        EndSession();
        _number = long.MaxValue;
    });

    private Task<T[]?> RunAsync<T>(long number, KnownUser? user, Func<TopicSession, Task<T[]>> call) => _turns.StartNew(async () =>
    {
        if (number != _number || _session is not { } session)
            return null;
        _wasUsed = true;
        session.Authorize(user);
        return (T[]?)await call(session);
    }).Unwrap();

    private void CloseIfIdle()
    {
        if (!_wasUsed)
            EndSession();
        _wasUsed = false;
    }

    private void EndSession()
    {
        if (_session is null)
            return;
        _idleCheck?.Dispose();
        _session.Close();
        _session = null;
        limit.Exit();
    }
}
