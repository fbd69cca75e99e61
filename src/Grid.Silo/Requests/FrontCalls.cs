using System.Security.Cryptography;
using Grid.Client.Contracts;

namespace Grid.Silo.Requests;

/// <summary>Tracks the bundles on this silo that are not fully answered, and applies their timeouts.</summary>
/// <remarks>Thread-safe. Bundles beyond <see cref="CallsMax"/> are rejected.</remarks>
internal sealed class FrontCalls : IDisposable
{
    /// <summary>The maximum number of open bundles.</summary>
    public const int CallsMax = 16_384;

    private static readonly TimeSpan TickPeriod = TimeSpan.FromMilliseconds(FrontCall.PartialMs);

    private readonly Lock _lock = new();
    private readonly Dictionary<long, FrontCall> _calls = [];
    private readonly Dictionary<long, FrontCall> _held = [];
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly List<FrontCall> _examined = [];
    private long _nextId = RandomNumberGenerator.GetInt32(1, int.MaxValue);
    private bool _ticking;
    private volatile bool _ended;
    private volatile int _count;

    public FrontCalls(TimeProvider time)
    {
        _time = time;
        _timer = time.CreateTimer(static calls => ((FrontCalls)calls!).Tick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The monotonic time in milliseconds.</summary>
    public long NowMs => (long)_time.GetElapsedTime(0).TotalMilliseconds;

    /// <summary>The total number of bundles and batches received.</summary>
    public (long Bundles, long Batches) Received => (Counts.Bundles, Counts.Batches);

    public BundleCounts Counts { get; } = new();

    /// <summary>The number of open bundles.</summary>
    public int Count => _count;

    /// <summary>Whether another bundle may start. Concurrent callers can each exceed the limit by one.</summary>
    public bool HasCapacity => _count < CallsMax && !_ended;

    /// <summary>Tracks a call that must wait for replies, and returns its ID. Returns 0 if the silo has stopped.</summary>
    public long Register(FrontCall call)
    {
        lock (_lock)
        {
            if (_ended)
                return 0;
            (call.IsHeld ? _held : _calls).Add(_nextId, call);
            _count = _calls.Count + _held.Count;
            if (!_ticking && !call.IsHeld)
                SetTicking(true);
            return _nextId++;
        }
    }

    /// <summary>Collects more replies for the sender of their bundle; see <see cref="IFrontGrain.CollectAsync"/>.</summary>
    /// <exception cref="InvalidOperationException">The ticket is unknown, or belongs to another sender.</exception>
    public ValueTask<BatchBundle> Collect(long ticket, object? owner = null)
    {
        FrontCall? call;
        lock (_lock)
            call = _calls.GetValueOrDefault(FrontCall.IdOf(ticket));
        if (call is not null && call.Owner == owner)
            return call.Collect(ticket);
        throw new InvalidOperationException(
            $"Ticket {ticket:x} is unknown to this silo: its replies were collected, or discarded after {FrontCall.ForgottenMs} ms.");
    }

    /// <summary>Removes a finished call.</summary>
    public void Forget(FrontCall call)
    {
        lock (_lock)
        {
            (call.IsHeld ? _held : _calls).Remove(call.Id);
            _count = _calls.Count + _held.Count;
        }
    }

    /// <summary>
    /// Answers every waiting call with its ready replies, because the timer stops and host shutdown waits for pending calls.
    /// </summary>
    public void Dispose()
    {
        FrontCall[] open;
        lock (_lock)
        {
            _ended = true;
            open = [.. _calls.Values, .. _held.Values];
        }

        foreach (FrontCall call in open)
            call.End();
        _timer.Dispose();
    }

    private void SetTicking(bool ticking)
    {
        _ticking = ticking;
        TimeSpan period = ticking ? TickPeriod : Timeout.InfiniteTimeSpan;
        _timer.Change(period, period);
    }

    private void Tick()
    {
        lock (_examined)
        {
            lock (_lock)
            {
                if (_calls.Count == 0)
                {
                    SetTicking(false);
                    return;
                }

                _examined.AddRange(_calls.Values);
            }

            long now = NowMs;
            foreach (FrontCall call in _examined)
                call.Tick(now);
            _examined.Clear();
        }
    }
}
