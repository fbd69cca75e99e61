using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Commands.Transactions;

/// <content>Protects followed keyspaces, and supports the calls by which their links change them.</content>
internal sealed partial class Transaction
{
    private LinkFence _fence = new(KeyspaceRouting.Initial);

    /// <summary>The link or relocation for which the call acts, if any.</summary>
    public ref LinkFence Fence => ref _fence;

    /// <summary>The shard of the store.</summary>
    public int Shard { get; init; }

    /// <summary>Whether the call applies a source's changes to followed keyspaces. That implies <see cref="IsReplay"/>.</summary>
    public bool IsFollowing => _fence.IsFollowing;

    /// <summary>The keyspaces that the owner must clear before it logs the changes, or null.</summary>
    public List<string>? Cleared { get; set; }

    /// <summary>The strings that <see cref="Fill"/> has added without entries, or null. Their keyspace exists.</summary>
    public NewStrings? Filled { get; private set; }

    /// <summary>Whether the changes stay in this process, so that they need not fit in a mutation.</summary>
    internal bool IsUnreplicated => IsReplay && !IsFollowing;

    /// <summary>Checks the changes of a part. Its home may not have known yet that a keyspace is followed.</summary>
    /// <exception cref="CommandException">A change is not allowed.</exception>
    public void DemandWritable()
    {
        foreach (Entry entry in Entries)
            _fence.DemandAccess(entry.Keyspace, reads: false, entry.IsChanged);
    }

    /// <inheritdoc cref="LinkFence.DemandUnchanged"/>
    internal void DemandUnchanged()
    {
        foreach (Entry entry in Entries)
            _fence.DemandUnchanged(entry, Shard);
        foreach (Entry entry in _remoteEntries)
            _fence.DemandUnchanged(entry, entry.Shard);
    }

    /// <summary>Adds the strings of a snapshot. Their keys must be missing, and must occur nowhere else in the call.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="changes">A <see cref="KeyChangeKind.Set"/> for each string, with its expiry in wall-clock time.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    internal void Fill(string keyspace, ReadOnlySpan<byte> changes)
    {
        // Creating a keyspace, events and readers all need entries. Those cost several times as much as storing the string.
        if (Filled is null && Events is null && Remote is null && _fence.Routing.FindFollowed(keyspace) is { IsComplete: false }
            && store.Find(keyspace) is { Entries: > 0 } stored)
        {
            Filled = new NewStrings(stored, changes.Length);
        }

        NewStrings? filled = Filled?.Keyspace == keyspace ? Filled : null;
        CountWrite(changes.Length);
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
        {
            KeyChange set = KeyChange.Read(ref reader);
            if (set.Kind != KeyChangeKind.Set)
                throw CommandException.Syntax();
            if (filled is not null && IsValid(set.Key) && set.Body.Length <= store.Options.ValueBytesMax && Owns(keyspace, set.Key))
            {
                filled.Add(set.Key, set.Body, FromWall(set.ExpiryUnixMs));
                continue;
            }

            Entry entry = Open(keyspace, set.Key);
            entry.SetString(set.Body);
            entry.SetExpiry(set.ExpiryUnixMs);
        }
    }

    /// <summary>Returns whether the call has opened no key outside some shards.</summary>
    internal bool StaysWithin(List<int> shards) =>
        (Entries.Count == 0 || shards.Contains(Shard)) && _remoteEntries.TrueForAll(entry => shards.Contains(entry.Shard));

    private void DropFilled()
    {
        Filled?.Release();
        Filled = null;
    }
}
