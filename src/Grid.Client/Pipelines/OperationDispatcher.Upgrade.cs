using Grid.Client.Contracts;

namespace Grid.Client.Pipelines;

/// <summary>Lets a caller choose an older format during a rolling upgrade, instead of failing for lack of a format level.</summary>
internal sealed partial class OperationDispatcher
{
    private long _outdatedUntilMs;

    /// <summary>Asks for a format level, and returns whether silos of an older version prevent it. It does not hold back other calls.</summary>
    /// <remarks>If the request fails for another reason, the result is false, and a call that needs the level retries it.</remarks>
    public async ValueTask<bool> HasSilosBelowAsync(int level, CancellationToken token)
    {
        if (level <= _formatLevel || Clock.NowMs < Volatile.Read(ref _outdatedUntilMs))
            return level > _formatLevel;
        FormatLevelRefusal? refusal;
        try
        {
            refusal = await _source.RaiseFormatLevelAsync(level).WaitAsync(RaiseTimeout, Clock.Time, token).ConfigureAwait(false);
        }
        catch (Exception) when (!token.IsCancellationRequested)
        {
            return false;
        }

        if (refusal is { IsTransient: false })
            Volatile.Write(ref _outdatedUntilMs, Clock.NowMs + RefusalLifetimeMs);
        return refusal is { IsTransient: false };
    }
}
