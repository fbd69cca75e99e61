using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Replication.Fetching;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Replication.Stores;

/// <summary>A primary's side of the backing stores. The rules and their invariants are in src/docs/internals/backing-stores.md.</summary>
/// <remarks>
/// Guarded by the copy's lock. <see cref="PrimaryTerm.Stores"/> is null unless a keyspace has a store, so that other clusters pay only for
/// that test. Events only record their outcomes, and <see cref="Advance"/> acts on them when the primary may append.
/// </remarks>
internal sealed class ShardStores
{
    private const int MaxKeyspaceNameBytes = 256;

    private readonly Dictionary<string, BackedShard> _byName = [];
    private readonly BatchExecutor _executor;
    private readonly IWriteAdmission _admission;
    private readonly StoreLoader _loader;
    private KeyspaceRouting _routing = KeyspaceRouting.Initial;
    private ShardStoreStatus[] _statuses = [];

    public ShardStores(PrimaryTerm term, BatchExecutor executor, WaitingReplies replies, IWriteAdmission admission)
    {
        Term = term;
        Replies = replies;
        _executor = executor;
        _admission = admission;
        _loader = new StoreLoader(this, executor.Entries, executor.Limits);
        Marks = new MarkLog(term, executor.Keyspaces, executor.Entries, executor.Limits);
        Gate = new StoreGate(this, executor.Entries);
        Doubts = new CallDoubts(this);
        Requests = new StoreRequests(this);
    }

    public PrimaryTerm Term { get; }

    public WaitingReplies Replies { get; }

    public MarkLog Marks { get; }

    public StoreGate Gate { get; }

    public CallDoubts Doubts { get; }

    public StoreRequests Requests { get; }

    /// <summary>Set before the term starts if the silo can have any store registered.</summary>
    public IStoreGateway? Gateway { get; set; }

    public KeyspaceTable Keyspaces => _executor.Keyspaces;

    public EntryWriter Entries => _executor.Entries;

    public Coordinator Coordinator => _executor.Transactions.Coordinator;

    /// <summary>Whether every in-sync copy has a working disk.</summary>
    public bool CanPersist => Term.InSync.FindDiskless(Term.Copy.Persisted) is null;

    /// <summary>Whether <see cref="Advance"/> should run in the current step.</summary>
    public bool IsDue { get; private set; }

    /// <summary>Whether something waits for a time or for capacity, so that the primary needs frequent ticks.</summary>
    public bool IsBusy { get; private set; }

    /// <summary>The state as of the latest tick or outcome. Thread-safe.</summary>
    public ShardStoreStatus[] Statuses => Volatile.Read(ref _statuses);

    public Dictionary<string, BackedShard>.ValueCollection All => _byName.Values;

    public BackedShard? Find(string keyspace) => _byName.GetValueOrDefault(keyspace);

    /// <summary>Returns the store of an operation's keyspace, which the shard may lack.</summary>
    public BackedShard? Find(PrimaryKeyspace? keyspace, in Operation operation) =>
        keyspace is not null ? keyspace.Backing : Find(Encoding.UTF8.GetString(operation.Keyspace));

    /// <summary>Takes over the marks of the adopted copy, which do not wait for the write delay. Call this after the barrier.</summary>
    public void Restore(Instant now)
    {
        foreach ((string keyspace, UnsavedEntry entry, bool isStale) in Marks.Read())
        {
            if (Find(keyspace) is not { } backing)
                _byName.Add(keyspace, backing = new BackedShard(this, keyspace, Unattached(keyspace)));
            backing.Unsaved.Add(entry);
            if (isStale && entry.History is not { IsWriteThrough: true })
                backing.Unsaved.Hold(entry, "the write is from before an accepted loss, so the database may have a newer row");
        }

        Marks.Now = now;
        foreach (BackedShard backing in _byName.Values)
            backing.Saver.Restore();
        Apply(Term.Routing());
        Hurry();
        Publish(now);
    }

    /// <summary>Adopts the routing and the time of the step. The primary must be allowed to append.</summary>
    public void Follow(KeyspaceRouting routing, Instant now)
    {
        Marks.Now = now;
        if (routing != _routing)
            Apply(routing);
    }

    public void Wake(bool isUrgent)
    {
        IsBusy = true;
        IsDue |= isUrgent;
    }

    /// <summary>Schedules the timed work. The primary must be allowed to append.</summary>
    public void Tick(Instant now)
    {
        Follow(Term.Routing(), now);
        if (Term.Stores is null)
            return;
        IsDue = true;
        CreateStaging();
        Gate.Deferred.Prune(now.MonotonicMs);
        foreach (BackedShard backing in _byName.Values)
        {
            backing.Fetches.Prune(now.MonotonicMs);
            backing.Stale.CheckModel(now);
        }
    }

    public void OnFetched(IEnumerable<Fetch> fetches)
    {
        _loader.Add(fetches);
        Wake(isUrgent: true);
    }

    public void OnSaved(StoreBatch batch) => Find(batch.Keyspace)!.Saver.OnEnded();

    public void OnBarrierEnded(StoreBarrier barrier)
    {
        barrier.HasEnded = true;
        Wake(isUrgent: true);
    }

    /// <summary>Makes all marked entries skip the write delay.</summary>
    public void Hurry()
    {
        foreach (BackedShard backing in _byName.Values)
            backing.Behind.Hurry();
    }

    /// <summary>Acts on the outcomes of loads and batches, and begins the batches that are due.</summary>
    public void Advance(Instant now)
    {
        Follow(Term.Routing(), now);
        foreach (BackedShard backing in _byName.Values)
        {
            backing.Saver.Conclude(now);
            backing.Stale.Continue(now);
        }

        // The calls that have just got their keys join the next batch.
        IsDue = Term.Locks.HasGranted;
        if (IsDue)
            return;
        if (_admission.HasCapacity(now))
        {
            // The first write of a shard changes its record, without which nothing commits.
            if (!_loader.IsEmpty)
                _ = _admission.EnoughToWrite(now);
            _loader.Install(now);
            foreach (BackedShard backing in _byName.Values)
                backing.Saver.Continue(now);
        }

        IsBusy = !_loader.IsEmpty || _byName.Values.Any(static backing => backing.IsBusy);
        Publish(now);
    }

    /// <summary>Begins to store a pinned call's changes to a write-through keyspace. Returns false if it has none.</summary>
    public bool TryStoreFirst(CrossShardCall call)
    {
        for (SpanReader reader = new(call.Outcome.Changes); reader.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref reader);
            if (change.Kind is KeyChangeKind.Set or KeyChangeKind.Delete
                && Find(Term.Copy.Store.Find(change.Keyspace)!.Name) is { } backing
                && (call.Run.PlainWrite is not null || backing.Settings.WritesThrough(change.Kind == KeyChangeKind.Delete)))
            {
                backing.Through.Add(call);
                return true;
            }
        }

        return false;
    }

    /// <inheritdoc cref="IShardRules.NeedsFetch"/>
    public bool NeedsFetch(Entry entry, Instant now) =>
        Find(entry.Keyspace)?.NeedsFetch(entry.Key, entry.Hash, entry.StoredState, now) is true;

    /// <summary>Removes an entry that exists and is not marked from memory. Returns false if there was no memory for the mutation.</summary>
    public bool TryEvict(BackedShard backing, byte[] key, ulong hash, EntryRemoval why, Instant now)
    {
        PrimaryKeyspace keyspace = Keyspaces.Find(backing.Name)!;
        long offset = Entries.AppendDelete(keyspace, key, hash, why: why);
        _executor.Limits.NoteChanged(keyspace, now);
        return offset != PrimaryTerm.NoMemory;
    }

    /// <returns>The keyspace, or null if there is no memory for it or the shard has too many.</returns>
    public PrimaryKeyspace? FindOrCreate(string name) => Keyspaces.Find(name)
        ?? (Term.TryReserve(Mutation.LengthMax(MaxKeyspaceNameBytes, 0) + Mutation.LengthMax(0, 0), out _)
            ? Keyspaces.CreateKeyspace(Encoding.UTF8.GetBytes(name))
            : null);

    private static BackedKeyspace Unattached(string keyspace) => new(StoreMode.WriteBehind)
    {
        Problem = $"keyspace '{keyspace}' has unsaved entries, but the cluster has no backing store for it. Register the store on every silo",
    };

    /// <summary>A change voids all loads, because the keyspace may have been frozen, emptied and rerouted in between.</summary>
    private void Apply(KeyspaceRouting routing)
    {
        _routing = routing;
        foreach ((string name, BackedShard backing) in _byName)
        {
            backing.Fetches.VoidAll();
            backing.Settings = routing.FindBacked(name) ?? Unattached(name);
            if (routing.FindBacked(name) is null && backing.Unsaved.Count == 0 && backing.Saver.IsIdle)
                _byName.Remove(name);
        }

        foreach ((string name, BackedKeyspace settings) in routing.Backed ?? Enumerable.Empty<KeyValuePair<string, BackedKeyspace>>())
        {
            if (!_byName.ContainsKey(name))
                _byName.Add(name, new BackedShard(this, name, settings));
        }

        Term.Stores = _byName.Count == 0 ? null : this;
        foreach (PrimaryKeyspace keyspace in Keyspaces.All)
            keyspace.Backing = Find(keyspace.Data.Name);
        CreateStaging();
        foreach (BackedShard backing in _byName.Values)
            backing.Stale.CheckModel(Marks.Now);
        if (Term.Stores is not null)
            return;
        IsBusy = false;
        IsDue = false;
        Volatile.Write(ref _statuses, []);
    }

    /// <summary>Creates the keyspace of the marks before any operation needs it, because that can replace another, empty keyspace.</summary>
    private void CreateStaging()
    {
        if (Term.Copy.Store.Staging is null
            && _byName.Values.Any(static backing => backing.Settings is { MarksWrites: true } or { IsPending: false, Rules: not null }))
        {
            FindOrCreate(StagingKeyspace.Name);
        }
    }

    private void Publish(Instant now)
    {
        int index = 0;
        bool isSame = _statuses.Length == _byName.Count;
        foreach (BackedShard backing in _byName.Values)
            isSame = isSame && _statuses[index++] == backing.StatusAt(now);
        if (!isSame)
            Volatile.Write(ref _statuses, [.. _byName.Values.Select(backing => backing.StatusAt(now))]);
    }
}
