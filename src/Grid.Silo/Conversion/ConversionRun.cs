using Grid.Client;
using Grid.Client.Commands;
using Grid.Silo.Keyspaces;

namespace Grid.Silo.Conversion;

/// <summary>Takes a conversion from any stored phase to its end. See src/docs/internals/metadata.md.</summary>
/// <remarks>
/// Every step is a compare-and-set that requires this run's token, and keys move only after every silo has loaded that token. A run that
/// has been replaced can therefore change nothing.
/// </remarks>
internal sealed class ConversionRun(ClusterKeyspaces keyspaces, IRoutingParticipants cluster, IShardCaller shards, TimeProvider time)
{
    private readonly string _token = Guid.NewGuid().ToString("N");

    /// <inheritdoc cref="KeyMover.ShardsAtATime"/>
    public int ShardsAtATime { get; init; } = 16;

    /// <summary>The number of keys that this run has moved, once it has moved all.</summary>
    public long MovedKeys { get; private set; }

    /// <summary>Runs a conversion, unless it has changed since it was read.</summary>
    /// <param name="seen">The conversion.</param>
    /// <param name="silo">This silo.</param>
    /// <param name="cancellation">Stops the run.</param>
    /// <exception cref="Exception">A shard, a silo or the metadata store failed. Another run must follow.</exception>
    public async Task RunAsync(RuleConversion seen, string silo, CancellationToken cancellation)
    {
        bool hasMoves = seen.Phase != ConversionPhase.Settling;
        if (!await ChangeAsync(now => now == seen, now => now with { Silo = silo, Token = hasMoves ? _token : "" }))
            return;
        if (hasMoves && !await TryMoveAsync(seen.Phase, cancellation))
            return;

        // A silo that still accepted moves could become a primary later, and overwrite newer data with a delayed command.
        await ConfirmAsync();
        await ChangeAsync(
            now => now.Number == seen.Number && now.Phase == ConversionPhase.Settling,
            static now => now with { Phase = ConversionPhase.Ended });
    }

    /// <summary>Records why this run failed. The conversion is canceled if no key has moved, or if the failure is permanent.</summary>
    public Task ReportAsync(string failure, bool isPermanent) => ChangeAsync(
        now => IsOwn(now) || now.Phase == ConversionPhase.Settling,
        now => now.Phase == ConversionPhase.Preparing || (isPermanent && now.Phase == ConversionPhase.Moving)
            ? now.Cancel(failure)
            : now with { Obstacle = failure });

    private bool IsOwn(RuleConversion conversion) => conversion.Token == _token;

    /// <returns>False if another run or a cancellation has replaced this run.</returns>
    private async Task<bool> TryMoveAsync(ConversionPhase phase, CancellationToken cancellation)
    {
        await ConfirmAsync();
        KeyMover mover = new(shards, _token) { ShardsAtATime = ShardsAtATime };
        await mover.PrepareAsync(cancellation);
        if (phase == ConversionPhase.Preparing && !await ChangeAsync(IsOwn, static now => now with { Phase = ConversionPhase.Moving }))
            return false;
        await mover.MoveAsync(cancellation);
        MovedKeys = mover.MovedKeys;
        return await ChangeAsync(IsOwn, static now => now with { Phase = ConversionPhase.Settling, Token = "", Obstacle = null });
    }

    private async Task ConfirmAsync()
    {
        if (await cluster.ReloadEverywhereAsync() is { Length: > 0 } silent)
            throw new GridUnavailableException($"These silos did not confirm the change: {string.Join(", ", silent)}.");
    }

    private Task<bool> ChangeAsync(Func<RuleConversion, bool> condition, Func<RuleConversion, RuleConversion> change) =>
        keyspaces.ChangeRoutingAsync(routing =>
            routing.Conversion is { IsActive: true } now && condition(now) ? routing.With(change(now), time.GetUtcNow()) : null);
}
