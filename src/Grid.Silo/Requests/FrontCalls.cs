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
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly List<FrontCall> _examined = [];
    private long _nextId = RandomNumberGenerator.GetInt32(1, int.MaxValue);
    private bool _ticking;
    private bool _ended;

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
    public int Count
    {
        get
        {
            lock (_lock)
                return _calls.Count;
        }
    }

    /// <summary>
    /// Opens a call for a bundle of <paramref name="count"/> batches. Returns null if too many are open or the silo has stopped.
    /// </summary>
    public FrontCall? TryOpen(int count)
    {
        lock (_lock)
        {
            if (_calls.Count >= CallsMax || _ended)
                return null;
            Counts.Add(count);
            FrontCall call = new(this, _nextId++, count, NowMs);
            _calls.Add(call.Id, call);
            if (!_ticking)
                SetTicking(true);
            return call;
        }
    }

    /// <summary>Collects more replies; see <see cref="IFrontGrain.CollectAsync"/>.</summary>
    /// <exception cref="InvalidOperationException">The ticket is unknown.</exception>
    public ValueTask<BatchBundle> Collect(long ticket)
    {
        FrontCall? call;
        lock (_lock)
            call = _calls.GetValueOrDefault(FrontCall.IdOf(ticket));
        return call?.Collect(ticket, NowMs)
            ?? throw new InvalidOperationException($"Ticket {ticket:x} is unknown to this silo: its replies were already collected, or were discarded after {FrontCall.ForgottenMs} ms.");
    }

    /// <summary>Removes a finished call.</summary>
    public void Forget(FrontCall call)
    {
        lock (_lock)
            _calls.Remove(call.Id);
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
            open = [.. _calls.Values];
            _calls.Clear();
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
            {
                if (!call.Tick(now))
                    Forget(call);
            }

            _examined.Clear();
        }
    }
}
