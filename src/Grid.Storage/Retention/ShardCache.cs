namespace Grid.Storage.Retention;

/// <summary>State that a primary keeps between requests, and that counts toward a budget of the silo.</summary>
/// <remarks>
/// The store trims and finally clears each cache that is not empty, so the state ends even if its shard is idle or has another primary.
/// Only the store's writer can use this type.
/// </remarks>
internal abstract class ShardCache(ShardStore store, RetentionBudget budget)
{
    /// <summary>The estimated size.</summary>
    public long Bytes
    {
        get;
        protected set
        {
            if (field == 0 && value != 0)
                store.Caches.Add(this);
            else if (field != 0 && value == 0)
                store.Caches.Remove(this);
            budget.Resize(field, value);
            field = value;
        }
    }

    protected RetentionBudget Budget => budget;

    /// <summary>Removes the state that is too old or exceeds the budget.</summary>
    /// <param name="nowMs">The time on the store's use clock, which can jump ahead.</param>
    public abstract void Trim(long nowMs);

    /// <summary>Removes all state, and sets <see cref="Bytes"/> to 0.</summary>
    public abstract void Clear();
}
