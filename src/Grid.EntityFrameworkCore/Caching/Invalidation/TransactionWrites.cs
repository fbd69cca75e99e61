using System.Transactions;

namespace Grid.EntityFrameworkCore.Caching.Invalidation;

/// <summary>The invalidations that must precede one transaction's commit, and the evictions that must follow it.</summary>
internal sealed class TransactionWrites(RowCache cache, StoreEvictions stores)
{
    private readonly HashSet<ChangeSet> _uninvalidated = [];
    private readonly HashSet<ChangeSet> _unevicted = [];

    /// <summary>The transaction if it is ambient, so that EF Core does not report its commit.</summary>
    public Transaction? Ambient
    {
        get;
        init
        {
            field = value;
            value?.TransactionCompleted += OnCompleted;
        }
    }

    /// <summary>Whether the latest invalidation has failed.</summary>
    public bool HasFailed { get; private set; }

    /// <summary>Adds the changes of a statement that is about to run.</summary>
    public void Add(ChangeSet changes)
    {
        if (changes.HasTokens)
            _uninvalidated.Add(changes);
        if (changes.Evictions.Count > 0)
            _unevicted.Add(changes);
    }

    /// <summary>Removes the changes of a statement that has matched no row.</summary>
    public void Remove(ChangeSet changes)
    {
        _uninvalidated.Remove(changes);
        _unevicted.Remove(changes);
    }

    public Task EvictAsync()
    {
        Eviction[] evictions = [.. _unevicted.SelectMany(static changes => changes.Evictions)];
        _unevicted.Clear();
        return evictions.Length == 0 ? Task.CompletedTask : stores.EvictAsync(evictions);
    }

    /// <summary>Evicts after a commit that may have succeeded. It does not wait, because the rows can still be locked.</summary>
    public void OnInDoubt() => _ = stores.EvictAsync(_unevicted.SelectMany(static changes => changes.Evictions));

    /// <summary>
    /// Call this only when the statements have ended, so that their rows are locked. The commit repeats it after a failure.
    /// </summary>
    public async Task InvalidateAsync()
    {
        if (_uninvalidated.Count == 0)
            return;
        try
        {
            string[] tokens = [.. _uninvalidated.SelectMany(static changes => changes.Tokens).Distinct()];
            IEnumerable<string> tables = _uninvalidated.SelectMany(static changes => changes.TableTokens);
            bool isMigration = _uninvalidated.All(static changes => changes.IsMigration);
            await cache.InvalidateAsync(tokens, tables, isMigration).ConfigureAwait(false);
            _uninvalidated.Clear();
            HasFailed = false;
        }
        catch (Exception failure)
        {
            HasFailed = true;

            // Enlisting earlier would cost a driver with a volatile enlistment, such as Npgsql, its single-phase commit.
            Ambient?.EnlistVolatile(new Veto(failure), EnlistmentOptions.EnlistDuringPrepareRequired);
            throw;
        }
    }

    private void OnCompleted(object? sender, TransactionEventArgs completed)
    {
        if (completed.Transaction?.TransactionInformation.Status != TransactionStatus.Aborted)
            EvictAsync().GetAwaiter().GetResult();
    }

    /// <summary>
    /// Aborts an ambient transaction at its commit. After an immediate rollback, its later statements could commit alone.
    /// </summary>
    private sealed class Veto(Exception cause) : IEnlistmentNotification
    {
        public void Prepare(PreparingEnlistment preparingEnlistment) => preparingEnlistment.ForceRollback(cause);

        public void Commit(Enlistment enlistment) => enlistment.Done();

        public void Rollback(Enlistment enlistment) => enlistment.Done();

        public void InDoubt(Enlistment enlistment) => enlistment.Done();
    }
}
