using Grid.Client.Contracts;
using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Holds back a call until the cluster has the format level for it.</summary>
/// <remarks>
/// An older silo would misread the call or reject its whole batch. The call waits at the head of the admission queue, so later calls stay
/// behind it.
/// </remarks>
internal sealed partial class OperationDispatcher
{
    /// <summary>How long calls fail at once after the cluster has reported silos that are too old.</summary>
    private const int RefusalLifetimeMs = 1000;

    private static readonly TimeSpan RaiseTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RaiseRetryDelay = TimeSpan.FromMilliseconds(100);

    private volatile int _formatLevel;
    private bool _isRaising;
    private FormatLevelRefusal? _levelRefusal;
    private int _refusedLevel;
    private long _refusedAtMs;

    /// <summary>Makes the next command ask for the level again. The cluster was re-created, or one of its silos missed the level.</summary>
    public void ForgetFormatLevel() => _formatLevel = 0;

    private static int LevelOf(PendingOperation operation) =>
        Math.Max(operation.Settings.FormatLevel, operation.Kind >= OperationKind.ReadCommand ? FormatLevels.Commands : 0);

    private bool NeedsFormatLevel(PendingOperation operation) => LevelOf(operation) > _formatLevel;

    /// <summary>Fails a call if its level was just refused. Otherwise asks for the level and returns false. Call this under the lock.</summary>
    private bool TryRefuseCommand(in Waiting call)
    {
        int level = LevelOf(call.Operation);
        if (_levelRefusal is { IsTransient: false } && level == _refusedLevel && Clock.NowMs - _refusedAtMs < RefusalLifetimeMs)
        {
            Fail(call, NoFormatLevel(call.Operation));
            return true;
        }

        if (!_isRaising)
        {
            _isRaising = true;
            Work.Queue(new Background(() => RaiseFormatLevelAsync(level)));
        }

        return false;
    }

    private async Task RaiseFormatLevelAsync(int level)
    {
        FormatLevelRefusal? refusal;
        try
        {
            refusal = await _source.RaiseFormatLevelAsync(level).WaitAsync(RaiseTimeout, Clock.Time).ConfigureAwait(false);
        }
        catch (Exception fault)
        {
            refusal = new FormatLevelRefusal($"the request for it failed: {fault.Message.TrimEnd('.')}", IsTransient: true);
        }

        if (refusal is { IsTransient: true })
            await Task.Delay(RaiseRetryDelay, Clock.Time).ConfigureAwait(false);
        lock (_waitGate)
        {
            if (refusal is null)
                _formatLevel = Math.Max(_formatLevel, level);
            (_levelRefusal, _refusedLevel, _refusedAtMs, _isRaising) = (refusal, level, Clock.NowMs, false);
        }

        Admit();
    }

    private GridUnavailableException NoFormatLevel(PendingOperation operation)
    {
        // The refusal of a higher level says nothing about this call.
        int level = Math.Max(LevelOf(operation), FormatLevels.Commands);
        FormatLevelRefusal? refusal = level >= _refusedLevel ? _levelRefusal : null;
        return new GridUnavailableException(
            $"The call on keyspace '{operation.Keyspace}' was not sent. " +
            (level > FormatLevels.Commands ? "It needs" : "Collections, atomic batches and other commands need") +
            $" format level {level}, but {refusal?.Reason ?? "the cluster has not confirmed it in time"}.")
        {
            Keyspace = operation.Keyspace,
            IsPermanent = refusal is { IsTransient: false },
        };
    }

    private sealed class Background(Func<Task> work) : IThreadPoolWorkItem
    {
        public void Execute() => _ = work();
    }
}
