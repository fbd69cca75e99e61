using System.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Storage;

namespace Grid.Commands.Transactions;

/// <content>A key in a call on several shards: its fetched state, what the call has read of it, and the transfer of its change.</content>
internal sealed partial class Entry
{
    /// <summary>The <see cref="Shard"/> of a key that is not remote.</summary>
    public const int ThisShard = -1;

    /// <summary>The state of a key of another shard, or null for a key of this shard.</summary>
    private RemoteEntry? _remote;

    /// <summary>Whether the key is on another shard or not in memory, and has been neither read nor replaced.</summary>
    private bool _isUntouched;

    /// <summary>Whether the key is on this shard but not in memory, and has not been read.</summary>
    private bool _needsFetch;
    private bool _isRead;
    private bool _isWatched;

    /// <summary>The growth of a change that another shard evaluated, or null if the change is not such a one.</summary>
    private long? _importedGrowth;

    /// <summary>The shard of the key, or <see cref="ThisShard"/>.</summary>
    public int Shard => _remote?.Shard ?? ThisShard;

    internal Transaction Owner => transaction;

    /// <inheritdoc cref="_remote"/>
    internal RemoteEntry? Remote => _remote;

    /// <summary>What the result of the call requires of a key of another shard.</summary>
    internal KeyRead Read => !_isRead ? KeyRead.None
        : StoredState == EntryState.Live ? (MayExpireBeforeValidation ? KeyRead.PresentUntilExpiry : KeyRead.Present)
        : StoredState == EntryState.Expired ? KeyRead.Expired
        : _isWatched ? KeyRead.WatchedAbsent
        : KeyRead.Absent;

    /// <summary>The expiry on the clock that stored expiries use, or 0.</summary>
    internal long StoredExpiry => _expiry;

    /// <summary>The version of this shard's stored entry if it has expired, or otherwise 0.</summary>
    internal ulong ExpiredVersion =>
        StoredState == EntryState.Expired && _stored!.Lookup(Key, Hash, nowMs: 0, out EntryView view) != EntryState.Missing ? view.Version : 0;

    /// <summary>Whether the read of a key of another shard stays valid if the entry expires after the evaluation.</summary>
    internal bool MayExpireBeforeValidation { get; set; }

    /// <summary>Whether a copy on this silo has validated the read, so that the key's shard need not.</summary>
    internal bool IsValidated { get; set; }

    internal int IndexInPart { get; set; }

    /// <summary>Returns the <see cref="Version"/>. A missing key gets a version of its own, which any write ends.</summary>
    public ulong Watch()
    {
        if (Exists)
            return Version;
        _isWatched = true;
        return _remote?.Version ?? transaction.AbsentKeys.Watch(Keyspace, Key, Hash);
    }

    /// <summary>Returns whether the key has a version from <see cref="Version"/> or <see cref="Watch"/>.</summary>
    public bool HasVersion(ulong version)
    {
        IsObserved = true;
        if (Version == version)
            return true;
        _isWatched |= version != 0;
        return !Exists && version != 0 && version == (_remote?.AbsenceVersion ?? transaction.AbsentKeys.VersionOf(Keyspace, Key, Hash));
    }

    /// <summary>Makes the call depend on the stored entry, even if it has only replaced it.</summary>
    internal void DemandStored() => ReadStored();

    internal void Open(RemoteEntry remote)
    {
        (Keyspace, Hash, _remote, _isUntouched, remote.Opened) = (remote.Keyspace, remote.Hash, remote, true, this);
        StoredState = remote.StateAt(transaction.ClockMs);
        if (StoredState == EntryState.Live)
            (_type, _version, _expiry, _origin, _storedBytes) = (remote.Type, remote.Version, remote.Expiry, this, remote.StoredBytes);
    }

    /// <summary>Takes over the working memory of an unchanged entry's collection, unless this entry has its own.</summary>
    /// <remarks>The caller must no longer use the result of the other entry's <see cref="Find"/>.</remarks>
    internal void ReuseCollectionOf(Entry? finished)
    {
        if (_collection is not null || finished?._collection is not { } collection)
            return;
        finished._collection = null;
        finished._isCollectionOpen = false;
        collection.Entry = this;
        _collection = collection;
    }

    /// <summary>Returns the change for a part. The entry must be changed.</summary>
    internal PartChange ExportChange() => new()
    {
        Kind = Change,
        Type = Type,
        IsMoved = _isMoved,
        Expiry = _expiry,
        Growth = Growth,
        Body = EncodeBody(),
        Events = _events?.WrittenSpan.ToArray(),
    };

    internal void ImportChange(in PartChange change)
    {
        (_change, _type, _isMoved, _expiry, _origin) = (change.Kind, change.Type, change.IsMoved, change.Expiry, this);
        _isUntouched = false;
        _body.Write(change.Body);
        if (change.Events is { } events)
            (_events = new()).Write(events.AsSpan());

        // The call may have replaced a string without knowing its size.
        _importedGrowth = change is { Kind: KeyChangeKind.Set, IsMoved: false } ? Growth : change.Growth;
        transaction.CountImported(Key.Length + change.Body.Length);
    }

    /// <summary>Makes the result of the call depend on the stored entry, even if the call has replaced it.</summary>
    private void ReadStored(bool mayNeedContents = false)
    {
        if (_needsFetch)
        {
            _needsFetch = _isUntouched = false;
            transaction.AddMiss(this);
        }

        if (_remote is null || _isRead)
            return;
        (_isRead, _isUntouched) = (true, false);
        _remote.Demand(mayNeedContents);
    }

    private EntryType? ReadStoredType()
    {
        ReadStored(mayNeedContents: true);
        return _type;
    }
}
