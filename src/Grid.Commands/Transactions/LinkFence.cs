using Grid.Formats.Operations;

namespace Grid.Commands.Transactions;

/// <summary>Decides whether a call may act for a link or a relocation, and which keyspaces it may then use.</summary>
/// <remarks>A mutable struct, which saves each call an allocation. Do not copy it.</remarks>
internal struct LinkFence(KeyspaceRouting routing)
{
    /// <summary>The ID of the link whose changes the call applies, or null. It is empty in a part, whose home has checked it.</summary>
    private string? _linkToken;

    /// <summary>The routing that the silo knew when the call began.</summary>
    public readonly KeyspaceRouting Routing => routing;

    /// <inheritdoc cref="Transaction.IsFollowing"/>
    public readonly bool IsFollowing => _linkToken is not null;

    /// <summary>Whether unique indexes check the link's changes, because it merges them with other entries.</summary>
    public bool IsMerging { get; set; }

    /// <summary>Whether the cluster follows any keyspace. Otherwise <see cref="DemandAccess"/> allows everything.</summary>
    public readonly bool HasFollowedKeyspaces => routing.Followed is not null;

    /// <summary>Makes the rest of the call act for a link.</summary>
    /// <exception cref="CommandException">The silo knows no such link.</exception>
    public void BeginFollowing(string token) => _linkToken = routing.HasLink(token)
        ? token
        : throw new CommandException("FENCED The link has ended, or this silo has not loaded it yet");

    /// <summary>Marks a part of another shard's call for a link.</summary>
    public void BeginFollowingPart() => _linkToken = "";

    /// <summary>Makes the rest of the call act for the run that moves keys. Nothing expires, and no unique index is checked.</summary>
    /// <exception cref="CommandException">The token is not that of the current run.</exception>
    public KeyRelocation BeginRelocation(string token)
    {
        if (token.Length == 0 || routing.Relocation is not { } relocation || relocation.Token != token)
            throw new CommandException("FENCED Another run has taken over the conversion, or this silo has not loaded it yet");
        BeginFollowingPart();
        return relocation;
    }

    /// <summary>Returns whether a client's reads by key are left to <see cref="DemandUnchanged"/>.</summary>
    public readonly bool AllowsKeyReads(string keyspace) => !IsFollowing && routing.FindFollowed(keyspace)?.Readable is not null;

    /// <summary>Checks that a client has read no entry that an unfinished restore has written.</summary>
    /// <exception cref="CommandException">It has.</exception>
    public readonly void DemandUnchanged(Entry entry, int shard)
    {
        if (!IsFollowing && routing.FindFollowed(entry.Keyspace)?.Readable?.Contains(shard, entry.Exists ? entry.Version : 0) is false)
            DemandAccess(entry.Keyspace, reads: true, writes: false);
    }

    /// <summary>Checks that clients stay out of followed keyspaces, and links out of all others.</summary>
    /// <exception cref="CommandException">The access is not allowed.</exception>
    public readonly void DemandAccess(string keyspace, bool reads, bool writes)
    {
        FollowedKeyspace? followed = routing.FindFollowed(keyspace);
        if (_linkToken is null && followed?.Reject(keyspace, reads, writes) is { } error)
            throw new CommandException(error) { IsFatal = true };
        if (_linkToken is { Length: > 0 } && (reads || writes) && followed?.Token != _linkToken)
            throw new CommandException($"ERR the link does not follow keyspace '{keyspace}'") { IsFatal = true };
    }
}
