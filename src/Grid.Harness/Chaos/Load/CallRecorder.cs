using Grid.Client;
using Grid.Histories;

namespace Grid.Harness.Chaos.Load;

/// <summary>
/// Makes calls and records their arguments, results and times on one monotonic clock. A call that the client reports as not applied is
/// recorded as refused, so the checker detects it if it took effect anyway.
/// </summary>
/// <remarks>Each caller has its own recorder and makes one call at a time. Any thread can read the records.</remarks>
internal sealed class CallRecorder(int client, HistoryClock clock)
{
    private const int UnexpectedMax = 20;

    private readonly List<HistoryOperation> _operations = [];
    private readonly List<string> _unexpected = [];
    private HistoryOperation? _inFlight;

    /// <summary>
    /// The recorded calls. A call in flight comes last, with an unknown outcome, because other callers may have observed its effect.
    /// </summary>
    public IReadOnlyList<HistoryOperation> Operations
    {
        get
        {
            lock (_operations)
                return _inFlight is null ? [.. _operations] : [.. _operations, _inFlight];
        }
    }

    /// <summary>The exceptions that the client's contract does not allow.</summary>
    public IReadOnlyList<string> Unexpected
    {
        get
        {
            lock (_unexpected)
                return [.. _unexpected];
        }
    }

    /// <summary>The most recent exception, or null.</summary>
    public Exception? LastFailure { get; private set; }

    /// <summary>The call in flight, or null.</summary>
    public HistoryOperation? InFlight
    {
        get
        {
            lock (_operations)
                return _inFlight;
        }
    }

    /// <summary>Makes one call.</summary>
    /// <param name="asked">The request. This method sets the client, times and outcome.</param>
    /// <param name="call">Makes the call and returns the request with its result.</param>
    /// <returns>The recorded operation.</returns>
    public async Task<HistoryOperation> CallAsync(HistoryOperation asked, Func<HistoryOperation, Task<HistoryOperation>> call)
    {
        HistoryOperation reported = asked with { Client = client, CallUs = clock.NowUs, ReturnUs = null, Outcome = HistoryOutcome.Unknown };
        lock (_operations)
            _inFlight = reported;
        try
        {
            reported = await call(reported).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LastFailure = failure;
            reported = reported with { Outcome = OutcomeOf(failure) };
        }

        reported = reported with { ReturnUs = clock.NowUs };
        lock (_operations)
        {
            _inFlight = null;
            _operations.Add(reported);
        }

        return reported;
    }

    /// <summary>Returns whether an exception promises that the call had no effect.</summary>
    public static bool IsRefusal(Exception failure) => failure is GridTimeoutException or GridUnavailableException
        or GridNotEnoughReplicasException or GridNotPersistedException or GridOverloadedException or GridConflictException;

    private HistoryOutcome OutcomeOf(Exception failure)
    {
        switch (failure)
        {
            case GridIndeterminateException:
                return HistoryOutcome.Unknown;
            case GridCounterException:
                return HistoryOutcome.NotANumber;
            case var _ when IsRefusal(failure):
                return HistoryOutcome.Refused;
            default:
                lock (_unexpected)
                {
                    if (_unexpected.Count < UnexpectedMax)
                        _unexpected.Add($"{failure.GetType().Name}: {failure.Message}");
                }

                return HistoryOutcome.Unknown;
        }
    }
}
