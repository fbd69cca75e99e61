using System.IO.Hashing;
using System.Text;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Storage;
using Grid.Storage.Eviction;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// The shard's keyspaces by UTF-8 name. At the shard's keyspace limit, each new keyspace replaces an empty one. Both changes go through the
/// log, so that all copies agree.
/// </summary>
internal sealed class KeyspaceTable(PrimaryTerm term)
{
    private const int MaxNameBytes = 256;

    private readonly Dictionary<ulong, PrimaryKeyspace> _byHash = [];
    private PrimaryKeyspace? _last;

    public int Count => _byHash.Count;

    public IEnumerable<PrimaryKeyspace> All => _byHash.Values;

    /// <summary>The keyspaces that the ledger counts: those with a limit or an eviction policy.</summary>
    public List<PrimaryKeyspace> Tracked { get; } = [];

    /// <summary>The keyspaces that have an eviction policy.</summary>
    public List<PrimaryKeyspace> Evicting { get; } = [];

    /// <summary>The keyspaces that have an idle timeout.</summary>
    public List<PrimaryKeyspace> Idling { get; } = [];

    public PrimaryKeyspace? Find(ReadOnlySpan<byte> name)
    {
        if (_last is not null && name.SequenceEqual(_last.Name))
            return _last;
        if (!_byHash.TryGetValue(XxHash3.HashToUInt64(name), out PrimaryKeyspace? found) || !name.SequenceEqual(found.Name))
            return null;
        return _last = found;
    }

    public PrimaryKeyspace? Find(string name) => _last?.Data.Name == name ? _last : FindOther(name);

    /// <summary>Adds the keyspaces of the adopted copy.</summary>
    public void RestoreKeyspaces()
    {
        foreach (Keyspace keyspace in term.Copy.Store.Keyspaces)
        {
            // Idle times from an earlier term miss all later accesses, so treat every entry as used now.
            keyspace.TrackIdle(0);
            Bound(Add(keyspace));
        }

        if (term.Copy.Store.Staging is { } staging)
            Add(staging);
    }

    /// <returns>The keyspace, or null if the limit is reached and no keyspace is empty.</returns>
    public PrimaryKeyspace? CreateKeyspace(ReadOnlySpan<byte> name)
    {
        PrimaryKeyspace? goes = Count < term.Options.KeyspacesMax ? null : FindEmptyKeyspace();
        if (goes is null && Count >= term.Options.KeyspacesMax)
            return null;
        string text = Encoding.UTF8.GetString(name);
        int id = term.Copy.Store.FormerIdOf(text) ?? term.Copy.Store.NextId;
        int length = Mutation.WriteCreateKeyspace(term.Copy.Log.Reserve(term.Epoch, Mutation.LengthMax(name.Length, 0)), id, text);

        // The store can run out of memory. If the log already had the mutation, it would get the same id twice and could not be replayed.
        Keyspace data = term.Copy.Store.GetOrCreate(id, text);
        term.Append(length);
        PrimaryKeyspace made = Bound(Add(data));
        if (goes is not null)
            RemoveKeyspace(goes);
        return made;
    }

    /// <summary>Applies the current settings to all keyspaces.</summary>
    public void BoundAll()
    {
        foreach (PrimaryKeyspace keyspace in All)
            Bound(keyspace);
    }

    private PrimaryKeyspace? FindOther(string name)
    {
        Span<byte> bytes = stackalloc byte[MaxNameBytes];
        return Encoding.UTF8.TryGetBytes(name, bytes, out int length) ? Find(bytes[..length]) : null;
    }

    /// <summary>Applies the configured limits to a keyspace.</summary>
    private PrimaryKeyspace Bound(PrimaryKeyspace keyspace)
    {
        keyspace.Bounds = BoundsOf(keyspace.Data.Name);
        EvictionPolicy eviction = keyspace.Bounds?.Eviction ?? EvictionPolicy.None;
        keyspace.Data.TrackUses(eviction);
        if (keyspace.IsLimited || eviction != EvictionPolicy.None)
            Track(keyspace);
        else
            Untrack(keyspace);
        Evicting.Remove(keyspace);
        if (eviction != EvictionPolicy.None)
            Evicting.Add(keyspace);
        long idleMs = keyspace.Bounds?.IdleMs ?? 0;
        keyspace.Data.TrackIdle(idleMs);
        Idling.Remove(keyspace);
        if (idleMs != 0)
            Idling.Add(keyspace);
        return keyspace;
    }

    /// <summary>The staging keyspace has no limits, because the records of transactions, backing stores and links must stay.</summary>
    private KeyspaceBounds? BoundsOf(string name) =>
        name == StagingKeyspace.Name ? null : term.Options.Keyspaces.GetValueOrDefault(name) ?? term.Options.DefaultBounds?.Invoke(name);

    private void Track(PrimaryKeyspace keyspace)
    {
        if (keyspace.Published is null)
            Tracked.Add(keyspace);

        // Usage without a nominee would make other shards reject the writes that this one can make room for.
        keyspace.Published = keyspace.UsageWith(keyspace.FindNominee(UseClock.ToMs(term.Copy.Store.Memory.UseClock.Now)));
        (keyspace.MayHaveNominee, keyspace.NominatedAt) = (true, (long.MinValue / 2, 0));
        term.Ledger.Track(term.Account, keyspace.Published.Value, keyspace.Limit, keyspace.Bounds!.IsSingleShard);
    }

    private void Untrack(PrimaryKeyspace keyspace)
    {
        if (Tracked.Remove(keyspace))
            term.Ledger.Untrack(term.Account, keyspace.Data.Name);
        (keyspace.Published, keyspace.Turnovers) = (null, null);
    }

    /// <summary>Returns the keyspace that has been empty the longest. Its removals must all be committed.</summary>
    private PrimaryKeyspace? FindEmptyKeyspace()
    {
        PrimaryKeyspace? found = null;
        foreach (PrimaryKeyspace keyspace in All)
        {
            bool isEmpty = keyspace.Data.Entries == 0 && keyspace.EmptiedAt <= term.Committed && keyspace.Tombstones.Count == 0
                && !term.Locks.Needs(keyspace.Data.Name) && (term.Stores is null || keyspace.Data.Name != StagingKeyspace.Name);
            if (isEmpty && (found is null || (keyspace.EmptiedAt, keyspace.Data.Id).CompareTo((found.EmptiedAt, found.Data.Id)) < 0))
                found = keyspace;
        }

        return found;
    }

    private void RemoveKeyspace(PrimaryKeyspace keyspace)
    {
        int length = KeyspaceRemoval.Write(term.Copy.Log.Reserve(term.Epoch, Mutation.LengthMax(0, 0)), keyspace.Data.Id);
        term.Copy.Store.Remove(keyspace.Data.Id);
        term.Append(length);
        Remove(keyspace);
    }

    private void Remove(PrimaryKeyspace keyspace)
    {
        _byHash.Remove(XxHash3.HashToUInt64(keyspace.Name));
        Untrack(keyspace);
        Evicting.Remove(keyspace);
        Idling.Remove(keyspace);
        _last = null;
    }

    private PrimaryKeyspace Add(Keyspace data)
    {
        PrimaryKeyspace keyspace = new(data, Encoding.UTF8.GetBytes(data.Name)) { Backing = term.Stores?.Find(data.Name) };
        if (!_byHash.TryAdd(XxHash3.HashToUInt64(keyspace.Name), keyspace))
            throw new InvalidOperationException($"The name of keyspace '{data.Name}' has the same hash as another keyspace's name.");
        return keyspace;
    }
}
