using Grid.Replication.Fetching;
using Grid.Replication.Stores;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Connects the primary to the backing stores of keyspaces.</content>
public sealed partial class ShardPrimary
{
    /// <inheritdoc cref="ShardStores.Statuses"/>
    internal ShardStoreStatus[] StoreStatuses => Stores.Statuses;

    /// <inheritdoc cref="ShardStores.IsBusy"/>
    internal bool HasStoreWork => Stores.IsBusy;

    private ShardStores Stores => _executor.Stores;

    /// <summary>Lets the primary load and store entries. Call this before <see cref="Start"/>.</summary>
    internal void ConnectStores(IStoreGateway gateway) => Stores.Gateway = gateway;

    /// <summary>Handles the outcomes of <see cref="IStoreGateway.Load"/>.</summary>
    internal void OnFetched(IEnumerable<Fetch> fetches, Instant now)
    {
        Stores.OnFetched(fetches);
        AdvanceStores(now);
    }

    /// <summary>Handles the outcome of <see cref="IStoreGateway.Save"/>.</summary>
    internal void OnSaved(StoreBatch batch, Instant now)
    {
        Stores.Find(batch.Keyspace)!.Saver.OnEnded();
        AdvanceStores(now);
    }

    /// <summary>Handles the outcome of <see cref="IStoreGateway.Await"/>.</summary>
    internal void OnBarrierEnded(StoreBarrier barrier, Instant now)
    {
        barrier.HasEnded = true;
        Stores.Wake(isUrgent: true);
        AdvanceStores(now);
    }

    /// <summary>Stores the unsaved entries without waiting for the write delay, and brings <see cref="StoreStatuses"/> up to date.</summary>
    internal void HurryStores(Instant now)
    {
        Stores.Hurry();
        AdvanceStores(now);
    }

    private void AdvanceStores(Instant now)
    {
        if (IsStillPrimary() && MayAdvanceTransactions(now))
            ContinueTransactions(now);
    }

    /// <summary>The tick of the transactions, which must follow, does the work.</summary>
    private void TickStores(Instant now)
    {
        if (MayAdvanceTransactions(now))
            Stores.Tick(now);
    }
}
