using System.Runtime.CompilerServices;
using System.Text;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Commands;

/// <summary>Turns a command that does not block into one that does: it repeats an attempt whenever one of its keys changes.</summary>
/// <remarks>
/// <para>
/// Thread-safe; one instance serves a client. Callers that compete for the same elements name the same <i>line</i>. Only the first caller
/// of a line is woken by a change, and it wakes the next one when it leaves, so they are served in order of arrival. Before
/// its attempt, that caller asks the key's shard whether one of another client has waited longer (<see cref="WaitLine"/>). Lines with the
/// same source are woken one after another (<see cref="RivalLines"/>).
/// </para>
/// <para>
/// No wake-up is lost, because every caller that becomes first makes an attempt, and so does the first caller when the watch has started.
/// A new caller skips its first attempt only behind a caller with the same request, so an error or a side effect is never delayed.
/// </para>
/// <para>
/// No element is lost, because an attempt in flight is always awaited. Its <see cref="WaitTicket"/> tells the pipeline when the command
/// must no longer run. An attempt that fails because of an outage is repeated. A pop whose outcome is still unknown after the timeout has
/// found nothing, because the pipeline puts its elements back.
/// </para>
/// </remarks>
internal sealed class KeyWaiter(TimeProvider time, IWorkQueue work) : IThreadPoolWorkItem
{
    /// <summary>A caller asks once for each of its keys, so one with more keys takes no turns with other clients.</summary>
    private const int MaxKeysForTurns = 32;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>The caller whose turn it is can leave without changing the key, and nothing then wakes the others.</summary>
    private static readonly TimeSpan TurnPollDelay = TimeSpan.FromMilliseconds(25);

    /// <summary>A watch outlives its last caller by up to this time, because a worker usually returns for the next element.</summary>
    private static readonly TimeSpan CloseDelay = TimeSpan.FromSeconds(2);
    private static readonly ConditionalWeakTable<ChangeFeeds, KeyWaiter> Instances = [];

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Keyspace, string Key), AwaitedKey> _keys = [];

    /// <summary>The keys whose last caller has left since the last sweep. Another sweep is scheduled while there are any.</summary>
    private readonly HashSet<(string Keyspace, string Key)> _vacant = [];

    /// <summary>Repeats an attempt until it finds something or the timeout elapses.</summary>
    /// <param name="calls">The keyspace of the keys.</param>
    /// <param name="wait">The keys, the line and the timeout.</param>
    /// <param name="attempt">
    /// Runs the command with the ticket as its recipient. The first attempt starts before this method returns, unless the key is idle.
    /// </param>
    /// <param name="token">Cancels the wait. If an attempt in flight has found something, its result is returned.</param>
    /// <returns>The result of the successful attempt, or a result that is not found after the timeout.</returns>
    public static async ValueTask<GridValue<T>> WaitAsync<T>(
        KeyspaceCalls calls, KeyWait wait, Func<WaitTicket, ValueTask<GridValue<T>>> attempt, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        KeyWaiter waiter = Instances.GetOrAdd(calls.Feeds, static (_, client) => new KeyWaiter(client.Clock.Time, client.Work), calls.Dispatcher);
        using WaitTicket ticket = new(wait, calls.Dispatcher.WaitTime, calls.Dispatcher.Work, token);
        if (wait.Timeout == TimeSpan.Zero)
            return await attempt(ticket).ConfigureAwait(false);

        // The usual case of a busy queue needs no watch.
        (bool hasFailed, bool hasFound) = (false, false);
        List<WaitPlace>? places = null;
        if (!waiter.HasSameRequest(calls.Name, wait.Keys[0], ticket) && await TryAsync().ConfigureAwait(false) is { Found: true } first)
            return first;

        places = waiter.Join(calls, wait, ticket);
        try
        {
            // The watch may have ended during the failed attempt, and the caller's next wait must also check the shard first.
            if (hasFailed)
                places.ForEach(static place => place.Key.IsIdle = true);
            wait.OnJoined?.Invoke();
            while (await ticket.WaitAsync().ConfigureAwait(false))
            {
                if (await TryAsync().ConfigureAwait(false) is { Found: true } found)
                {
                    hasFound = true;
                    return found;
                }

                places.ForEach(static place => place.Key.IsIdle = true);
                if (!hasFailed)
                    continue;
                Task pause = Task.Delay(RetryDelay, calls.Dispatcher.Clock.Time, CancellationToken.None);
                await new QueuedResumption(pause.WaitAsync(token), calls.Dispatcher.Work);
                ticket.Wake();
            }

            // The callers ahead may only have been slow, so the keys are not known to be empty.
            return ticket.HasAttempted ? default : await TryAsync().ConfigureAwait(false);
        }
        finally
        {
            foreach (WaitPlace place in places)
                place.Key.Leave(place, hasChangedKey: hasFound && places.Count == 1);
        }

        async ValueTask<GridValue<T>> TryAsync()
        {
            ticket.OnAttempt();
            try
            {
                if (places is { Count: <= MaxKeysForTurns } && wait.Source is { } source)
                    return await TryInTurnAsync(source).ConfigureAwait(false);
                if (wait.Line is not null && (hasFailed || waiter.AreIdle(calls.Name, wait)))
                    await CheckShardAsync(calls, wait.Keys[0], ticket).ConfigureAwait(false);
                hasFailed = false;
                return await attempt(ticket).ConfigureAwait(false);
            }
            catch (GridException failure) when (failure.IsOutage || (failure.PutsElementsBack && !token.IsCancellationRequested))
            {
                token.ThrowIfCancellationRequested();
                hasFailed = true;
                return default;
            }
        }

        // The question is a read, so it also checks the shard.
        async ValueTask<GridValue<T>> TryInTurnAsync(byte[] source)
        {
            bool isTurn = await IsTurnAsync(places, ticket, source, checksShard: hasFailed).ConfigureAwait(false);
            hasFailed = false;
            GridValue<T> result = isTurn ? await attempt(ticket).ConfigureAwait(false) : default;
            if (isTurn && !result.Found)
                places.ForEach(place => place.Line.OnEmpty(source));
            return result;
        }
    }

    void IThreadPoolWorkItem.Execute() => _ = SweepAsync();

    /// <summary>Returns whether any key has an element for a caller. An outage of a later key does not hold up an earlier one.</summary>
    private static async ValueTask<bool> IsTurnAsync(List<WaitPlace> places, WaitTicket ticket, byte[] source, bool checksShard)
    {
        foreach (Task<Turn> asking in places.ConvertAll(place => place.Line.AskAsync(ticket, source, checksShard)))
        {
            Turn turn = await asking.ConfigureAwait(false);
            if (turn is Turn.Now or Turn.Backlog)
                return true;
            if (turn == Turn.Later)
                ticket.WakeAfter(TurnPollDelay);
        }

        return false;
    }

    /// <summary>
    /// Throws if the shard of a key does not respond. A pop that is sent into an outage has an unknown outcome even if its queue is
    /// empty, so an idle caller first sends a read. Any reply will do, including an error.
    /// </summary>
    private static ValueTask<bool> CheckShardAsync(KeyspaceCalls calls, byte[] key, WaitTicket ticket)
    {
        using CommandBuilder command = CommandBuilder.Start("EXISTS"u8).Add(key);
        Operation read = new() { Kind = OperationKind.ReadCommand, Value = command.Written };
        return calls.Command(key, read, Readers.IsOk, null, new() { ReadMode = ReadMode.Linearizable }, default, recipient: ticket);
    }

    private bool HasSameRequest(string keyspace, byte[] key, WaitTicket ticket)
    {
        lock (_lock)
            return ticket.Line.Length > 0 && Find(keyspace, key)?.HasSameRequest(ticket) == true;
    }

    private bool AreIdle(string keyspace, in KeyWait wait)
    {
        lock (_lock)
        {
            for (int i = 0; i < wait.Keys.Length; i++)
            {
                if (Find(wait.Keyspaces?[i] ?? keyspace, wait.Keys[i]) is not { IsIdle: true })
                    return false;
            }

            return true;
        }
    }

    private AwaitedKey? Find(string keyspace, byte[] key) =>
        _keys.Count == 0 ? null : _keys.GetValueOrDefault((keyspace, Encoding.Latin1.GetString(key)));

    /// <summary>Joins the lines of all keys in one step, so that callers have the same order in each of them.</summary>
    private List<WaitPlace> Join(KeyspaceCalls calls, in KeyWait wait, WaitTicket ticket)
    {
        List<WaitPlace> places = new(wait.Keys.Length);
        lock (_lock)
        {
            for (int i = 0; i < wait.Keys.Length; i++)
            {
                (string keyspace, byte[] key) = (wait.Keyspaces?[i] ?? calls.Name, wait.Keys[i]);
                (string, string) name = (keyspace, Encoding.Latin1.GetString(key));
                if (!_keys.TryGetValue(name, out AwaitedKey? awaited))
                {
                    KeyspaceCalls watched = keyspace == calls.Name ? calls : new(calls.Dispatcher, calls.Feeds, keyspace, options: null);
                    _keys[name] = awaited = new AwaitedKey(watched, key, _lock, onVacant: () => OnVacant(name));
                }

                places.Add(awaited.Join(ticket));
            }
        }

        return places;
    }

    private void OnVacant((string Keyspace, string Key) name)
    {
        if (_vacant.Add(name) && _vacant.Count == 1)
            work.Queue(this);
    }

    private async Task SweepAsync()
    {
        await Task.Delay(CloseDelay, time).ConfigureAwait(false);
        lock (_lock)
        {
            foreach ((string, string) name in _vacant)
            {
                if (_keys[name].TryClose())
                    _keys.Remove(name);
            }

            _vacant.Clear();
        }
    }
}
