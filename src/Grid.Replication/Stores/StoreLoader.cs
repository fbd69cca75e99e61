using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Fetching;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>Puts loaded rows into the shard, as ordinary mutations without marks, so that all copies have them.</summary>
internal sealed class StoreLoader(ShardStores stores, EntryWriter entries, MemoryLimits limits)
{
    /// <summary>How long a value waits for other shards to make room for it.</summary>
    private const int MaxWaitMs = 3000;

    private readonly List<Fetch> _arrived = [];
    private readonly ReusableBuffer _rejection = new();

    public bool IsEmpty => _arrived.Count == 0;

    private PrimaryTerm Term => stores.Term;

    public void Add(IEnumerable<Fetch> fetches) => _arrived.AddRange(fetches);

    /// <summary>Ends the fetches that have arrived, except for those that must wait for memory.</summary>
    public void Install(Instant now) =>
        _arrived.RemoveAll(fetch => stores.Find(fetch.Keyspace) is not { } backing || TryEnd(backing, fetch, now));

    private static Obstacle Failure(BackedShard backing, string error, Instant now) =>
        Obstacle.Error($"{StoreErrorCodes.Unavailable} the key could not be loaded from the backing store: {backing.NoteError(error, now)}");

    private bool TryEnd(BackedShard backing, Fetch fetch, Instant now)
    {
        int keptMs = 0;

        // A transaction that has locked the key, or a pattern that it matches, relies on the state that it has seen.
        if (backing.Fetches.IsCurrent(fetch) && !Term.Locks.IsPinned(backing.Name, fetch.Hash)
            && !Term.Locks.IsListed(backing.Name, fetch.Key))
        {
            if (fetch.Error is null && fetch.Value is null)
                keptMs = TryRemove(backing, fetch, now) ? backing.Settings.AbsenceMs : 0;
            else if (fetch.Error is null && !TrySet(backing, fetch, now))
                return false;
            if (fetch.Error is not null)
            {
                fetch.Failure = Failure(backing, fetch.Error, now);
                keptMs = FetchTable.MinKeptMs;
            }
        }

        backing.Fetches.End(fetch, keptMs, now.MonotonicMs);
        return true;
    }

    /// <summary>Removes the entry of a row that no longer exists. Returns false if there was no memory for that.</summary>
    private bool TryRemove(BackedShard backing, Fetch fetch, Instant now)
    {
        EntryState state = backing.Lookup(fetch.Key, fetch.Hash, now.UnixMs, out _);
        return state == EntryState.Missing
            || stores.TryEvict(
                backing, fetch.Key, fetch.Hash, state == EntryState.Expired ? EntryRemoval.Expired : EntryRemoval.Evicted, now);
    }

    /// <summary>Sets the entry or the fetch's error. Returns false if the value must wait for memory.</summary>
    private bool TrySet(BackedShard backing, Fetch fetch, Instant now)
    {
        if (fetch.Value!.Length > Term.Options.ValueBytesMax)
        {
            fetch.Error = $"the row has {fetch.Value.Length} bytes, and a value can have at most {Term.Options.ValueBytesMax}";
            return true;
        }

        if (stores.FindOrCreate(backing.Name) is not { } keyspace)
        {
            fetch.Error = $"shard {Term.Copy.Shard} has no memory left, or has reached its limit of {Term.Options.KeyspacesMax} keyspaces";
            return true;
        }

        BatchRun run = new(_rejection.Buffer, default, Term.Copy.Name.Silo, now)
        {
            Round = fetch.LedgerRound,
            IsOverdue = fetch.LedgerRound != 0 && now.MonotonicMs - fetch.StartedAtMs >= MaxWaitMs,
        };
        long expiry = keyspace.Bounds is { TimeToLiveMs: > 0 and var timeToLive } ? now.UnixMs + timeToLive : 0;
        if (limits.MayGrow(ref run, keyspace, fetch.Hash, fetch.Key, fetch.Value.Length, expiry))
            run.IsRefused(entries.AppendLoaded(keyspace, fetch.Key, fetch.Hash, fetch.Value, expiry));
        limits.NoteChanged(keyspace, now);
        if (run.Reply.Length > 0)
        {
            SpanReader result = new(run.Reply.Span);
            fetch.Error = $"there is no capacity for the row, because {Encoding.UTF8.GetString(OperationResult.Read(ref result).Value)}";
            _rejection.Clear();
        }

        if (!run.MustWait)
            return true;
        fetch.LedgerRound = fetch.LedgerRound != 0 ? fetch.LedgerRound : Term.Ledger.NextRound;
        Term.Ledger.AwaitCapacity(Term.Account);
        return false;
    }
}
