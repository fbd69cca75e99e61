using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;

namespace Grid.DurableStreams.Delivery;

/// <summary>Runs this silo's share of the partitions, which depends on the active silos that have the provider. Thread-safe.</summary>
/// <remarks>
/// Silos can disagree about the assignment for a moment. That is safe: a claim fences the checkpoints of the previous owner, and consumers
/// skip the events that they have handled.
/// </remarks>
internal sealed class PartitionBalancer(ProviderContext context, SiloWatch silos, DeliveryServices services)
{
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);

    /// <summary>The time that a living owner has to release a partition.</summary>
    private static readonly TimeSpan HandoverTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly string _self = silos.Self;
    private readonly CancellationTokenSource?[] _assigned = new CancellationTokenSource?[context.Partitions.Length];
    private readonly Task[] _runs = [.. context.Partitions.Select(static _ => Task.CompletedTask)];

    /// <summary>The silos that have the provider, or null while this silo takes no partitions.</summary>
    private string[]? _registered;
    private HashSet<string> _candidates = [];
    private volatile bool _isAborted;

    /// <summary>Runs until the token is canceled, and then hands over the partitions.</summary>
    public async Task RunAsync(CancellationToken token)
    {
        await Task.WhenAll(RefreshAsync(token), silos.FollowAsync(OnMembershipChanged, token))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_lock)
            Assign([]);
        await Task.WhenAll(_runs).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_isAborted)
            return;
        await context.TryWhileStoppingAsync("unregister this silo", timeout => context.Store.Silos.RemoveAsync(_self, default, timeout).AsTask())
            .ConfigureAwait(false);
    }

    /// <summary>Makes the stop skip the handover, because the silo is being killed.</summary>
    public void Abort() => _isAborted = true;

    private async Task RefreshAsync(CancellationToken token)
    {
        while (true)
        {
            string[] registered = await context.RetryAsync("register this silo", () => RegisterAsync(token), token).ConfigureAwait(false);
            lock (_lock)
            {
                _registered = registered;
                Rebalance();
            }

            await Task.Delay(RefreshInterval, token).ConfigureAwait(false);
        }
    }

    private void OnMembershipChanged()
    {
        lock (_lock)
            Rebalance();
    }

    /// <summary>Adds this silo if it is missing, and removes dead ones. A silo that is removed by mistake adds itself again.</summary>
    private async Task<string[]> RegisterAsync(CancellationToken token)
    {
        ProviderStore store = context.Store;
        string[] registered = await store.Silos.GetAllAsync(default, token).ConfigureAwait(false);
        if (!registered.Contains(_self))
        {
            await store.CheckPartitionsAsync(context.Partitions.Length, token).ConfigureAwait(false);
            await store.RegisterAsync(_self, context.Options.Durability, token).ConfigureAwait(false);
        }

        await services.GrainTypes.RefreshAsync(token).ConfigureAwait(false);
        string[] gone = Array.FindAll(registered, silo => silo != _self && !silos.IsAlive(silo));
        await store.Silos.RemoveManyAsync(gone, default, token).ConfigureAwait(false);
        return registered;
    }

    private void Rebalance()
    {
        if (_registered is null)
            return;
        HashSet<string> candidates = [.. _registered.Append(_self).Where(silo => silos.StatusOf(silo) == SiloStatus.Active)];
        if (!candidates.SetEquals(_candidates))
            Assign(candidates);
    }

    private void Assign(HashSet<string> candidates)
    {
        _candidates = candidates;
        string[]? owners = candidates.Contains(_self) ? PartitionAssignment.Compute(candidates, _runs.Length) : null;
        foreach (PartitionStore partition in context.Partitions)
        {
            int index = partition.Index;
            if (owners?[index] != _self)
            {
                _ = _assigned[index]?.CancelAsync();
                _assigned[index] = null;
            }
            else if (_assigned[index] is null)
            {
                CancellationTokenSource assigned = _assigned[index] = new CancellationTokenSource();
                Task previous = _runs[index];
                _runs[index] = Task.Run(() => RunPartitionAsync(partition, previous, assigned.Token));
            }
        }
    }

    private async Task RunPartitionAsync(PartitionStore partition, Task previous, CancellationToken token)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (!token.IsCancellationRequested)
            await context.RetryAsync("deliver a partition", OwnAsync, token).ConfigureAwait(false);

        async Task OwnAsync()
        {
            // Waiting for a living owner's last checkpoint avoids duplicates.
            (ulong claim, bool wasReleased) = await silos.ClaimAsync(partition.Owner, HandoverTimeout, token).ConfigureAwait(false);
            context.Logger.PartitionClaimed(partition.Index, context.Name);
            await new PartitionOwner(services, partition, claim, wasReleased).RunAsync(() => !_isAborted, token).ConfigureAwait(false);
        }
    }
}
