using Grid.Client.Contracts;
using Grid.Client.Operations;
using Grid.Client.Routes;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Compatibility;

/// <summary>Holds back a call until the cluster has the format level for it. Thread-safe.</summary>
/// <remarks>
/// An older silo would misread the call or reject its whole batch. The call waits at the head of the admission queue, so later calls stay
/// behind it.
/// </remarks>
/// <param name="source">Raises the cluster's level.</param>
/// <param name="clock">The client's clock.</param>
/// <param name="work">Runs the requests.</param>
/// <param name="onAnswered">Called without a lock when a <see cref="Request"/> has ended.</param>
internal sealed class FormatLevelGate(IClusterInfoSource source, MonotonicClock clock, IWorkQueue work, Action onAnswered)
{
    /// <summary>How long calls fail at once after the cluster has reported silos that are too old.</summary>
    private const int RefusalLifetimeMs = 1000;

    private static readonly TimeSpan RaiseTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RaiseRetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private volatile int _level;
    private bool _isRaising;
    private volatile Refusal? _refusal;
    private long _outdatedUntilMs;

    /// <summary>Sets the level that the cluster's description reports.</summary>
    public void Reset(int level) => _level = level;

    /// <summary>Returns whether the cluster is known to have a level.</summary>
    public bool Has(int level) => level <= _level;

    /// <summary>Makes the next command ask for the level again. The cluster was re-created, or one of its silos missed the level.</summary>
    public void Forget() => Reset(0);

    /// <summary>Returns whether a call needs a higher level than the cluster is known to have.</summary>
    public bool Blocks(PendingOperation operation) => LevelOf(operation) > _level;

    /// <summary>Asks for the level of a blocked call and returns null. Returns the call's error instead if that level was just refused.</summary>
    public GridException? Request(PendingOperation operation)
    {
        int level = LevelOf(operation);
        lock (_lock)
        {
            if (_refusal is { Cause.IsTransient: false } refusal && level == refusal.Level && clock.NowMs - refusal.AtMs < RefusalLifetimeMs)
                return Missing(operation);
            if (_isRaising)
                return null;
            _isRaising = true;
        }

        work.Queue(new BackgroundWork(() => RaiseAsync(level)));
        return null;
    }

    /// <summary>Creates the error for a call that did not get its level.</summary>
    public GridUnavailableException Missing(PendingOperation operation)
    {
        // The refusal of a higher level says nothing about this call.
        int level = Math.Max(LevelOf(operation), FormatLevels.Commands);
        FormatLevelRefusal? cause = _refusal is { } refusal && level >= refusal.Level ? refusal.Cause : null;
        return new GridUnavailableException(
            $"The call on keyspace '{operation.Keyspace}' was not sent. " +
            (level > FormatLevels.Commands ? "It needs" : "Collections, atomic batches and other commands need") +
            $" format level {level}, but {cause?.Reason ?? "the cluster has not confirmed it in time"}.")
        {
            Keyspace = operation.Keyspace,
            IsPermanent = cause is { IsTransient: false },
        };
    }

    /// <summary>
    /// Asks for a format level, and returns whether silos of an older version prevent it, so that the caller can choose an older format. It
    /// does not hold back other calls.
    /// </summary>
    /// <remarks>If the request fails for another reason, the result is false, and a call that needs the level retries it.</remarks>
    public async ValueTask<bool> HasSilosBelowAsync(int level, CancellationToken token)
    {
        if (level <= _level || clock.NowMs < Volatile.Read(ref _outdatedUntilMs))
            return level > _level;
        FormatLevelRefusal? refusal;
        try
        {
            refusal = await source.RaiseFormatLevelAsync(level).WaitAsync(RaiseTimeout, clock.Time, token).ConfigureAwait(false);
        }
        catch (Exception) when (!token.IsCancellationRequested)
        {
            return false;
        }

        if (refusal is { IsTransient: false })
            Volatile.Write(ref _outdatedUntilMs, clock.NowMs + RefusalLifetimeMs);
        return refusal is { IsTransient: false };
    }

    private static int LevelOf(PendingOperation operation) =>
        Math.Max(operation.Settings.FormatLevel, operation.Kind >= OperationKind.ReadCommand ? FormatLevels.Commands : 0);

    private async Task RaiseAsync(int level)
    {
        FormatLevelRefusal? cause;
        try
        {
            cause = await source.RaiseFormatLevelAsync(level).WaitAsync(RaiseTimeout, clock.Time).ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            cause = new FormatLevelRefusal($"the request for it failed: {fault.Message.TrimEnd('.')}", IsTransient: true);
        }

        if (cause is { IsTransient: true })
            await Task.Delay(RaiseRetryDelay, clock.Time).ConfigureAwait(false);
        lock (_lock)
        {
            if (cause is null)
                _level = Math.Max(_level, level);
            (_refusal, _isRaising) = (cause is null ? null : new Refusal(cause, level, clock.NowMs), false);
        }

        onAnswered();
    }

    private sealed record Refusal(FormatLevelRefusal Cause, int Level, long AtMs);
}
