namespace Grid.Transport.Connections;

/// <summary>The requests in flight on one connection, and the watchdog that detects a silo that has stopped responding.</summary>
/// <remarks>
/// Thread-safe. A reply may legitimately take long, for example while it waits for a replica. The watchdog therefore measures silence
/// on the connection, not the age of a request. Its timer runs only while requests are in flight.
/// </remarks>
public sealed class RequestTable
{
    /// <summary>The maximum number of requests in flight.</summary>
    public const int MaxRequests = 16_384;

    /// <summary>The number of silent checks in a row after which the silo counts as unresponsive.</summary>
    public const int MaxSilentChecks = 4;

    /// <summary>Closes a silent connection after 0.8 to 1 s, so that a batch that the client resends takes another route.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly Stack<int> _freeIds = new();
    private readonly ITimer _timer;
    private readonly Action _ping;
    private readonly Action _onUnresponsive;
    private Slot[] _slots = new Slot[64];
    private int _used;
    private int _silentChecks;
    private bool _isWatching;
    private volatile bool _hasReceived;
    private volatile bool _isClosed;

    /// <param name="time">The clock of the watchdog.</param>
    /// <param name="ping">Asks the silo for a response.</param>
    /// <param name="onUnresponsive">Closes the connection.</param>
    public RequestTable(TimeProvider time, Action ping, Action onUnresponsive)
    {
        (_ping, _onUnresponsive) = (ping, onUnresponsive);
        _timer = time.CreateTimer(static table => ((RequestTable)table!).Check(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public bool IsClosed => _isClosed;

    /// <summary>Registers a request and assigns its id.</summary>
    /// <returns>False if the table is closed or full.</returns>
    public bool TryAdd(IReplyReceiver receiver, out int id)
    {
        lock (_lock)
        {
            if (_isClosed)
            {
                id = 0;
                return false;
            }

            if (!_freeIds.TryPop(out id))
            {
                if (_used == MaxRequests)
                    return false;
                if (_used == _slots.Length)
                    Array.Resize(ref _slots, _used * 2);
                id = _used++;
            }

            _slots[id].Receiver = receiver;
            if (!_isWatching)
                Watch();
            return true;
        }
    }

    /// <summary>Removes a request and returns its receiver, or null if no request has that id.</summary>
    public IReplyReceiver? Remove(int id)
    {
        lock (_lock)
        {
            if ((uint)id >= (uint)_used || _slots[id].Receiver is not { } receiver)
                return null;
            _slots[id].Receiver = null;
            _freeIds.Push(id);
            return receiver;
        }
    }

    /// <summary>Records that bytes have arrived.</summary>
    public void NoteReceived() => _hasReceived = true;

    /// <summary>Rejects further requests and returns the receivers of those in flight, or null if the table was already closed.</summary>
    public IReplyReceiver[]? Close()
    {
        lock (_lock)
        {
            if (_isClosed)
                return null;
            _isClosed = true;
            _timer.Dispose();
            IReplyReceiver[] unanswered = [.. _slots.Select(static slot => slot.Receiver).OfType<IReplyReceiver>()];
            (_slots, _used) = ([], 0);
            return unanswered;
        }
    }

    /// <summary>Schedules one check at a time, so that checks do not pile up while this process is paused.</summary>
    private void Watch()
    {
        _isWatching = true;
        _timer.Change(CheckInterval, Timeout.InfiniteTimeSpan);
    }

    private void Check()
    {
        int silentChecks;
        lock (_lock)
        {
            if (_isClosed)
                return;
            bool isIdle = _freeIds.Count == _used;
            silentChecks = _silentChecks = isIdle || _hasReceived ? 0 : _silentChecks + 1;
            _hasReceived = _isWatching = false;
            if (!isIdle)
                Watch();
        }

        if (silentChecks == 1)
            _ping();
        else if (silentChecks == MaxSilentChecks)
            _onUnresponsive();
    }

    /// <summary>A struct element avoids the type check that a store into an array of interfaces needs.</summary>
    private struct Slot
    {
        public IReplyReceiver? Receiver;
    }
}
