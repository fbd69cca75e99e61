using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Commands.Transactions;

/// <content>Protects followed keyspaces, and supports the calls by which their links change them.</content>
internal sealed partial class Transaction
{
    /// <summary>The ID of the link whose changes the call applies, or null. It is empty in a part, whose home has checked it.</summary>
    private string? _linkToken;
    private KeyspaceRouting _routing = KeyspaceRouting.Initial;

    /// <summary>The shard of the store.</summary>
    public int Shard { get; init; }

    /// <summary>Whether the call applies a source's changes to followed keyspaces. That implies <see cref="IsReplay"/>.</summary>
    public bool IsFollowing => _linkToken is not null;

    /// <summary>The keyspaces that the owner must clear before it logs the changes, or null.</summary>
    public List<string>? Cleared { get; set; }

    /// <summary>The strings that <see cref="Fill"/> has added without entries, or null. Their keyspace exists.</summary>
    public NewStrings? Filled { get; private set; }

    /// <summary>Whether the cluster follows any keyspace. Otherwise <see cref="DemandAccess"/> allows everything.</summary>
    internal bool HasFollowedKeyspaces => _routing.Followed is not null;

    /// <summary>Whether the changes stay in this process, so that they need not fit in a mutation.</summary>
    internal bool IsUnreplicated => IsReplay && !IsFollowing;

    /// <summary>Makes the rest of the call act for a link.</summary>
    /// <exception cref="CommandException">The silo knows no such link.</exception>
    internal void BeginFollowing(string token) => _linkToken = _routing.HasLink(token)
        ? token
        : throw new CommandException("FENCED The link has ended, or this silo has not loaded it yet");

    /// <summary>Marks a part of another shard's call for a link.</summary>
    internal void BeginFollowingPart() => _linkToken = "";

    /// <summary>Checks that clients stay out of followed keyspaces, and links out of all others.</summary>
    /// <exception cref="CommandException">The access is not allowed.</exception>
    internal void DemandAccess(string keyspace, bool reads, bool writes)
    {
        FollowedKeyspace? followed = _routing.FindFollowed(keyspace);
        if (_linkToken is null && followed?.Reject(keyspace, reads, writes) is { } error)
            throw new CommandException(error) { IsFatal = true };
        if (_linkToken is { Length: > 0 } && (reads || writes) && followed?.Token != _linkToken)
            throw new CommandException($"ERR the link does not follow keyspace '{keyspace}'") { IsFatal = true };
    }

    /// <summary>Checks the changes of a part. Its home may not have known yet that a keyspace is followed.</summary>
    /// <exception cref="CommandException">A change is not allowed.</exception>
    public void DemandWritable()
    {
        foreach (Entry entry in Entries)
            DemandAccess(entry.Keyspace, reads: false, entry.IsChanged);
    }

    /// <summary>Adds the strings of a snapshot. Their keys must be missing, and must occur nowhere else in the call.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="changes">A <see cref="KeyChangeKind.Set"/> for each string, with its expiry in wall-clock time.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    internal void Fill(string keyspace, ReadOnlySpan<byte> changes)
    {
        // Creating a keyspace, events and readers all need entries. Those cost several times as much as storing the string.
        if (Filled is null && Events is null && Remote is null && _routing.FindFollowed(keyspace) is { IsComplete: false }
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
