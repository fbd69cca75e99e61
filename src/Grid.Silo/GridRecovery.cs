using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Operators;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo;

/// <summary>
/// Recovers a cluster that has permanently lost too many silos, like <c>grid records renew</c> and <c>grid shard accept-loss</c>. Resolve
/// it from the host's services.
/// </summary>
/// <remarks>
/// Thread-safe. Recovery discards data, and Grid cannot distinguish a lost silo from an unreachable one. Call the methods that change the
/// cluster only after an operator has confirmed that the missing silos have stopped. Renew the metadata first, if it has no quorum.
/// </remarks>
public sealed class GridRecovery
{
    /// <summary>The maximum number of shards in progress. Each waits for a lease period before it decides.</summary>
    private const int MaxConcurrentShards = 32;

    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromMinutes(1);

    private readonly IServiceProvider _services;

    internal GridRecovery(IServiceProvider services) => _services = services;

    /// <summary>
    /// Gets whether the embedded metadata store had no quorum when this silo last checked, at most a few seconds ago. The voters may still
    /// return. Always false with another store.
    /// </summary>
    public bool IsQuorumLost => _services.GetService<VoterStatus>() is { IsQuorumLost: true };

    /// <summary>Previews <see cref="RenewMetadataAsync"/> and changes nothing. Also works while this silo is waiting to join.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="GridUnavailableException">The silo with the newest metadata did not respond.</exception>
    public async Task<GridRenewalPlan> PlanRenewalAsync(CancellationToken cancellationToken = default) =>
        (await PlanAsync(cancellationToken).ConfigureAwait(false)).Plan;

    /// <summary>
    /// Rebuilds the cluster metadata from what remains, after a majority of its voters have lost their state. Waiting silos then join, and
    /// shards with a surviving in-sync copy fail over.
    /// </summary>
    /// <param name="cancellationToken">Stops waiting. The renewal may still take effect.</param>
    /// <exception cref="GridIndeterminateException">The outcome is unknown. Calling the method again is safe.</exception>
    /// <exception cref="GridException">Nothing was changed, for example because a quorum responds.</exception>
    public async Task RenewMetadataAsync(CancellationToken cancellationToken = default)
    {
        (HostPort at, GridRenewalPlan plan) = await PlanAsync(cancellationToken).ConfigureAwait(false);
        string? obstacle = plan.Obstacle ?? await CreateClient().RenewAsync(at, cancellationToken).ConfigureAwait(false);
        if (obstacle is not null)
            throw new GridException($"Cannot renew the metadata: {obstacle}.");
    }

    /// <summary>Previews <see cref="AcceptLossAsync"/> for every shard that has no primary, and changes nothing.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The shards in ascending order. The list is empty if all shards are served.</returns>
    /// <exception cref="GridUnavailableException">The silo has not joined, or the metadata is unavailable.</exception>
    public async Task<IReadOnlyList<GridShardLoss>> PlanLossAsync(CancellationToken cancellationToken = default)
    {
        IGridOperatorGrain grid = GetOperator();
        try
        {
            ClusterStatus status = await grid.GetStatusAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            int[] shards = [.. status.Shards.Where(static shard => shard.Primary is null).Select(static shard => shard.Shard)];
            return await ForEachAsync(shards, grid.PlanLossAsync, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception silence) when (silence is TimeoutException or OrleansException)
        {
            throw new GridUnavailableException($"Failed to search for surviving copies: {silence.Message}", silence);
        }
    }

    /// <summary>
    /// Resumes shards that have no in-sync copy from their best surviving copy, or empty. Data that only the lost copies had is permanently
    /// lost. A shard is left unchanged while it has a primary, or while one of its in-sync copies might return.
    /// </summary>
    /// <param name="shards">The shard numbers, from <see cref="PlanLossAsync"/>.</param>
    /// <param name="cancellationToken">Stops waiting. The loss of some shards may still be accepted.</param>
    /// <returns>The result for each shard, in ascending order. A shard without an obstacle has resumed.</returns>
    /// <exception cref="ArgumentOutOfRangeException">A shard does not exist. Nothing was changed.</exception>
    /// <exception cref="GridUnavailableException">The silo has not joined, or the metadata has no quorum. Nothing was changed.</exception>
    /// <exception cref="GridIndeterminateException">The outcome is unknown for some shards.</exception>
    public async Task<IReadOnlyList<GridShardLoss>> AcceptLossAsync(IEnumerable<int> shards, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(shards);
        int[] numbers = [.. shards.Distinct().Order()];
        int shardCount = _services.GetRequiredService<GridSettings>().Current.ShardCount;
        if (numbers.Any(shard => shard < 0 || shard >= shardCount))
            throw new ArgumentOutOfRangeException(nameof(shards), $"The cluster has shards 0 to {shardCount - 1}.");
        IGridOperatorGrain grid = GetOperator();
        try
        {
            return await ForEachAsync(numbers, grid.AcceptLossAsync, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception silence) when (silence is TimeoutException or OrleansException)
        {
            throw new GridIndeterminateException(
                $"The loss of some shards may or may not have been accepted: {silence.Message} Check which shards still have no primary.",
                silence);
        }
    }

    private static async Task<GridShardLoss[]> ForEachAsync(int[] shards, Func<int, Task<LossReport>> ask, CancellationToken cancellation)
    {
        GridShardLoss[] results = new GridShardLoss[shards.Length];
        ParallelOptions options = new() { MaxDegreeOfParallelism = MaxConcurrentShards, CancellationToken = cancellation };
        await Parallel.ForAsync(0, shards.Length, options, async (index, token) =>
        {
            LossReport report = await ask(shards[index]).WaitAsync(token).ConfigureAwait(false);
            results[index] = new GridShardLoss
            {
                Shard = report.Shard,
                Obstacle = report.Obstacle,
                IsEmpty = report is { Obstacle: null, Empty: true },
                Entries = report.Entries,
            };
        }).ConfigureAwait(false);
        return results;
    }

    private IGridOperatorGrain GetOperator()
    {
        if (IsQuorumLost)
            throw new GridUnavailableException("The cluster metadata has no quorum. Restart the missing voters, or renew the metadata first.");
        if (!_services.GetRequiredService<GridHealth>().IsStarted)
            throw new GridUnavailableException("The silo has not joined the cluster yet.");
        return _services.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);
    }

    private async Task<(HostPort At, GridRenewalPlan Plan)> PlanAsync(CancellationToken cancellation)
    {
        if (_services.GetService<RegisterSettings>() is not { } settings)
            return (default, new GridRenewalPlan { Obstacle = "the cluster does not use the embedded metadata store" });
        (HostPort at, RenewalReport report) = await CreateClient().PlanAsync([AddressOf(settings)], cancellation).ConfigureAwait(false);
        if (report.Obstacle is not null)
            return (at, new GridRenewalPlan { Obstacle = report.Obstacle });
        string[] lost = [.. report.Keepers!.Keepers.Where(static voter => !VoterStates.CanVote(voter)).Select(static voter => voter.Address)];
        return (at, new GridRenewalPlan { LostVoters = lost, Description = RenewalClient.Describe(report, at) });
    }

    private static HostPort AddressOf(RegisterSettings settings) => new(settings.Address.Address.ToString(), settings.Address.Port);

    private RenewalClient CreateClient()
    {
        RegisterSettings settings = _services.GetRequiredService<RegisterSettings>();
        return new RenewalClient(settings.ClusterId, ResponseTimeout, (silo, request, cancellation) => silo == AddressOf(settings)
            ? _services.GetRequiredService<RecordsRenewal>().AnswerAsync(request).WaitAsync(cancellation)
            : RenewalClient.CallAsync(silo, request, _services.GetRequiredService<VoterConnector>(), cancellation));
    }
}

/// <summary>The consequences of renewing the cluster metadata.</summary>
public sealed record GridRenewalPlan
{
    /// <summary>Gets the reason why the metadata cannot or need not be renewed, or null if it can be.</summary>
    public string? Obstacle { get; init; }

    /// <summary>Gets the silo endpoints of the voters that are unreachable or have lost their state. Empty if there is an obstacle.</summary>
    public IReadOnlyList<string> LostVoters { get; init; } = [];

    /// <summary>Gets an explanation to show to the operator. Empty if there is an obstacle.</summary>
    public string Description { get; init; } = "";
}

/// <summary>The consequences of accepting the loss of a shard.</summary>
public sealed record GridShardLoss
{
    /// <summary>Gets the shard's number.</summary>
    public int Shard { get; init; }

    /// <summary>Gets the reason why the loss cannot be accepted now, or null if it can be or has been.</summary>
    public string? Obstacle { get; init; }

    /// <summary>Gets whether no complete copy has survived, so that the shard restarts empty.</summary>
    public bool IsEmpty { get; init; }

    /// <summary>Gets the number of entries in the copy that the shard resumes from. An unknown number of later writes are lost.</summary>
    public long Entries { get; init; }
}
