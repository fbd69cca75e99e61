using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Replication.HotKeys;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Transactions;

/// <summary>The keys of a shard that transactions hold or wait for. Each key has a queue of claims, oldest owner first.</summary>
/// <remarks>
/// An owner takes a key from younger owners unless they are pinned, and a pinned owner never waits. Every wait is therefore for an older
/// owner or for one that is about to finish, so there is no deadlock, and the oldest owner always makes progress (invariant T8).
/// </remarks>
internal sealed partial class LockTable(int shard, long epoch)
{
    /// <summary>The maximum duration of a transaction, and of an operation's wait for one. It is longer than a failover.</summary>
    public const int MaxWaitMs = 15_000;

    private readonly Dictionary<LockKey, KeyClaim> _queues = [];
    private readonly HashSet<LockOwner> _pinned = [];
    private readonly Queue<LockOwner> _granted = new();
    private readonly List<KeyClaim> _clears = [];
    private readonly ListedPatterns _listed = new();
    private long _sequence;
    private long _lastStartedMs;

    /// <summary>Whether any key is claimed. Otherwise operations need no check.</summary>
    public bool IsInUse { get; private set; }

    /// <summary>Whether <see cref="TryTakeGranted"/> may return an owner.</summary>
    public bool HasGranted => _granted.Count > 0;

    public WriteLocks Written { get; } = new();

    public FrequentKeys Conflicts { get; } = new();

    /// <summary>Returns the identity of an owner that starts on this shard. It is younger than all earlier ones.</summary>
    public (TransactionId Id, long StartedMs) NextOwner(Instant now) =>
        (new TransactionId(shard, EntryVersion.Pack(epoch, ++_sequence)), _lastStartedMs = Math.Max(_lastStartedMs, now.UnixMs));

    /// <summary>Returns whether a write of a key must <see cref="ClaimBehindListings"/>.</summary>
    public bool IsListed(string keyspace, ReadOnlySpan<byte> key) => !_listed.IsEmpty && _listed.Match(keyspace, key) is not null;

    /// <summary>Returns whether an operation without claims may use a key now.</summary>
    public bool IsFree(string keyspace, ulong hash, bool isExclusive)
    {
        for (KeyClaim? claim = _queues.GetValueOrDefault(new LockKey(keyspace, hash)); claim is not null; claim = claim.NextOfKey)
        {
            if (isExclusive || claim.IsExclusive)
                return false;
        }

        return true;
    }

    /// <summary>Returns whether a pinned owner prevents the validation of a read. Reading an expired entry deletes it.</summary>
    public bool IsLockedFor(Entry entry)
    {
        for (KeyClaim? claim = _queues.GetValueOrDefault(new LockKey(entry.Keyspace, entry.Hash)); claim is not null; claim = claim.NextOfKey)
        {
            if (claim.IsWritten || (claim.Owner.IsPinned && entry.StoredState == EntryState.Expired))
                return true;
        }

        return false;
    }

    /// <summary>Returns whether a pinned owner needs a keyspace, so that it must not be removed.</summary>
    public bool Needs(string keyspace) =>
        _pinned.Any(owner => keyspace == StagingKeyspace.Name || FindClaim(owner, claim => claim.Key.Keyspace == keyspace) is not null);

    /// <summary>Returns whether a transaction that reached the shard before a time on the monotonic clock still holds locks.</summary>
    public bool HasLocksFromBefore(long timeMs) => _pinned.Count > 0 && _pinned.Any(owner => owner.SinceMs < timeMs);

    /// <summary>Returns a pinned owner for which <paramref name="owner"/> waits, or null.</summary>
    public LockOwner? FindBlocker(LockOwner owner)
    {
        for (KeyClaim? claim = owner.Claims; claim is not null; claim = claim.NextOfOwner)
        {
            for (KeyClaim? other = claim.IsGranted ? null : _queues[claim.Key]; other is not null; other = other.NextOfKey)
            {
                if (other.Owner.IsPinned && other.ConflictsWith(claim))
                    return other.Owner;
            }
        }

        return null;
    }

    /// <summary>Queues an owner for a key, unless it has already claimed it, and grants the key if possible.</summary>
    public void Claim(LockOwner owner, string keyspace, ReadOnlySpan<byte> key, ulong hash, bool isExclusive, Instant now)
    {
        foreach (KeyClaim clear in _clears)
        {
            if (clear.Key.Keyspace == keyspace)
                Claim(owner, clear.Key, isExclusive: false);
        }

        if (Claim(owner, new LockKey(keyspace, hash), isExclusive) is { IsGranted: false })
            Conflicts.Add(keyspace, key, now.MonotonicMs);
    }

    /// <summary>Queues an owner for a key that it does not wait for, so that younger writers wait behind it.</summary>
    public void ClaimToRead(LockOwner owner, string keyspace, ulong hash) => Claim(owner, new LockKey(keyspace, hash), isExclusive: false);

    /// <summary>Claims a call's patterns, and the keys that it has opened: exclusively those that it changes, or all of them.</summary>
    public void Claim(LockOwner owner, Transaction transaction, bool isExclusive, Instant now)
    {
        foreach (Entry entry in transaction.Entries)
        {
            Claim(owner, entry.Keyspace, entry.Key, entry.Hash, isExclusive || IsChangedBy(entry), now);
            if (!_listed.IsEmpty && entry.IsChanged)
                ClaimBehindListings(owner, entry.Keyspace, entry.Key);
        }

        for (int i = 0; i < transaction.OwnPages?.Count; i++)
            ClaimForListing(owner, transaction.OwnPages[i]);
    }

    /// <summary>Makes the writer of a key wait for the older or pinned listings that the key matches, and restarts the others.</summary>
    public void ClaimBehindListings(LockOwner owner, string keyspace, ReadOnlySpan<byte> key)
    {
        foreach (LockKey pattern in _listed.Match(keyspace, key) ?? [])
            Claim(owner, pattern, isExclusive: false);
    }

    /// <summary>Claims the pattern of a page. The writers that are pinned now haven't claimed it, so the owner also waits for them.</summary>
    public void ClaimForListing(LockOwner owner, KeyPage page)
    {
        if (TryClaimPattern(owner, page))
            ClaimBehindPinned(owner, claim => claim.IsWritten && claim.Key.Keyspace == page.Keyspace, isExclusive: false);
    }

    /// <summary>Returns the version for the pages that an owner fetches now. It lasts as long as the owner holds all of its patterns.</summary>
    public ulong IssuePageVersion(LockOwner owner) =>
        owner is { HasListed: true, PageVersion: 0 } ? owner.PageVersion = EntryVersion.Pack(epoch, ++_sequence) : owner.PageVersion;

    /// <summary>Makes an owner wait for the writers that are pinned now, which may have committed. It doesn't wait for later ones.</summary>
    public void ClaimForScan(LockOwner owner)
    {
        if (owner.HasScanClaims)
            return;
        owner.HasScanClaims = true;

        // A call within this shard takes effect only at its decision, and may be waiting for a database or for this very scan.
        ClaimBehindPinned(owner, static claim => claim is { IsWritten: true, Owner: not CrossShardCall { View: null } }, isExclusive: false);
    }

    /// <summary>Makes an owner wait for the pinned owners in a keyspace, and keeps younger owners from becoming pinned there.</summary>
    public void ClaimForClear(LockOwner owner, string keyspace)
    {
        if (Claim(owner, LockKey.Whole(keyspace), isExclusive: true) is { } whole)
            _clears.Add(whole);
        foreach (LockKey pattern in _listed.Of(keyspace))
            Claim(owner, pattern, isExclusive: false);
        ClaimBehindPinned(owner, claim => claim.Key.Keyspace == keyspace, isExclusive: true);
    }

    /// <summary>Turns the intents of an owner that has all of its keys into locks.</summary>
    public void Pin(LockOwner owner, Transaction transaction)
    {
        Pin(owner);
        foreach (Entry entry in transaction.Entries)
        {
            if (entry.IsChanged)
                MarkWritten(owner, new LockKey(entry.Keyspace, entry.Hash));
        }
    }

    /// <summary>Locks a key for a transaction that was prepared in an earlier term.</summary>
    public void Restore(LockOwner owner, string keyspace, ulong hash, bool isWritten)
    {
        Claim(owner, new LockKey(keyspace, hash), isWritten);
        Pin(owner);
        if (isWritten)
            MarkWritten(owner, new LockKey(keyspace, hash));
    }

    /// <summary>Locks the pattern of a page for a transaction that was prepared in an earlier term.</summary>
    public void Restore(LockOwner owner, KeyPage page) => TryClaimPattern(owner, page);

    /// <summary>Turns an owner's locks back into intents.</summary>
    public void Unpin(LockOwner owner)
    {
        if (!TryUnlock(owner))
            return;
        for (KeyClaim? claim = owner.Claims; claim is not null; claim = claim.NextOfOwner)
            Grant(_queues[claim.Key]);
    }

    /// <summary>Removes all claims of an owner.</summary>
    public void Release(LockOwner owner)
    {
        TryUnlock(owner);
        for (KeyClaim? claim = owner.Claims; claim is not null; claim = claim.NextOfOwner)
            Remove(claim);
        (owner.Claims, owner.WaitingClaims, owner.IsParked) = (null, 0, false);
        IsInUse = _queues.Count > 0;
    }

    /// <summary>Removes the claims of an unpinned owner on the patterns that it lists.</summary>
    public void ReleasePatterns(LockOwner owner)
    {
        KeyClaim? next = owner.Claims;
        (owner.Claims, owner.HasListed, owner.PageVersion) = (null, false, 0);
        while (next is { } claim)
        {
            next = claim.NextOfOwner;
            owner.WaitingClaims -= claim is { IsListing: true, IsGranted: false } ? 1 : 0;
            if (claim.IsListing)
                Remove(claim);
            else
                (claim.NextOfOwner, owner.Claims) = (owner.Claims, claim);
        }
    }

    /// <summary>Makes <see cref="TryTakeGranted"/> return an owner once it has all of its keys, which may be immediately.</summary>
    public void Park(LockOwner owner)
    {
        owner.IsParked = true;
        if (owner.IsGranted)
            _granted.Enqueue(owner);
    }

    public bool TryTakeGranted([NotNullWhen(true)] out LockOwner? owner)
    {
        while (_granted.TryDequeue(out owner))
        {
            if (owner is not { IsParked: true, IsGranted: true })
                continue;
            owner.IsParked = false;
            return true;
        }

        return false;
    }

    /// <summary>Returns whether a call changes an entry. It also does if it finds the entry expired, because it then deletes it.</summary>
    public static bool IsChangedBy(Entry entry) => entry.IsChanged || entry.StoredState == EntryState.Expired;

    private static KeyClaim? FindClaim(LockOwner owner, Func<KeyClaim, bool> matches)
    {
        KeyClaim? claim = owner.Claims;
        while (claim is not null && !matches(claim))
            claim = claim.NextOfOwner;
        return claim;
    }

    private static void Revoke(KeyClaim claim)
    {
        if (claim.IsListing)
            claim.Owner.PageVersion = 0;
        claim.Owner.WaitingClaims += claim.IsGranted ? 1 : 0;
        claim.IsGranted = false;
    }

    /// <summary>Returns whether a claim must wait for the owner of another one that is older or pinned.</summary>
    private static bool IsBlocked(KeyClaim first, KeyClaim claim)
    {
        bool isOlder = true;
        for (KeyClaim? other = first; other is not null; other = other.NextOfKey)
        {
            isOlder &= other != claim;
            if (other.IsGranted && other.ConflictsWith(claim) && (isOlder || other.Owner.IsPinned))
                return true;
        }

        return false;
    }

    /// <summary>An owner releases all of its keys at once, so waiting for one of them is enough.</summary>
    private void ClaimBehindPinned(LockOwner owner, Func<KeyClaim, bool> matches, bool isExclusive)
    {
        foreach (LockOwner pinned in _pinned)
        {
            if (FindClaim(pinned, matches) is { } claim)
                Claim(owner, claim.Key, isExclusive);
        }
    }

    /// <returns>False if the owner had already claimed the pattern.</returns>
    private bool TryClaimPattern(LockOwner owner, KeyPage page)
    {
        if (Claim(owner, LockKey.OfPattern(page.Keyspace, page.Pattern), isExclusive: true) is not { } claim)
            return false;
        claim.IsListing = owner.HasListed = true;
        _listed.Add(claim.Key, page.Pattern);
        return true;
    }

    /// <returns>The claim, or null if the owner already had a sufficient one.</returns>
    private KeyClaim? Claim(LockOwner owner, LockKey key, bool isExclusive)
    {
        ref KeyClaim? first = ref CollectionsMarshal.GetValueRefOrAddDefault(_queues, key, out _);
        IsInUse = true;
        (KeyClaim? previous, KeyClaim? claim) = (null, first);
        while (claim is not null && claim.Owner.IsOlderThan(owner))
            (previous, claim) = (claim, claim.NextOfKey);
        if (claim?.Owner != owner)
        {
            claim = owner.Claims = new KeyClaim(owner, key) { NextOfKey = claim, NextOfOwner = owner.Claims };
            owner.WaitingClaims++;
            if (previous is null)
                first = claim;
            else
                previous.NextOfKey = claim;
        }
        else if (claim.IsExclusive || !isExclusive)
        {
            return null;
        }

        Revoke(claim);
        claim.IsExclusive = isExclusive;
        Grant(first!);
        return claim;
    }

    /// <summary>Grants the claims of a key in order, up to the first one that must wait.</summary>
    private void Grant(KeyClaim first)
    {
        for (KeyClaim? claim = first; claim is not null; claim = claim.NextOfKey)
        {
            if (claim.IsGranted)
                continue;
            if (IsBlocked(first, claim))
                return;
            for (KeyClaim? younger = claim.NextOfKey; younger is not null; younger = younger.NextOfKey)
            {
                if (younger.ConflictsWith(claim))
                    Revoke(younger);
            }

            claim.IsGranted = true;
            if (--claim.Owner.WaitingClaims == 0 && claim.Owner.IsParked)
                _granted.Enqueue(claim.Owner);
        }
    }

    private void Remove(KeyClaim claim)
    {
        if (_clears.Count > 0)
            _clears.Remove(claim);
        if (claim.IsListing)
            _listed.Remove(claim.Key);
        _queues.Remove(claim.Key, out KeyClaim? first);
        if (first == claim)
            first = claim.NextOfKey;
        for (KeyClaim? other = first; other is not null; other = other.NextOfKey)
        {
            if (other.NextOfKey == claim)
                other.NextOfKey = claim.NextOfKey;
        }

        if (first is null)
            return;
        _queues.Add(claim.Key, first);
        Grant(first);
    }

    private void Pin(LockOwner owner)
    {
        if (!owner.IsGranted)
            throw new InvalidOperationException($"Transaction {owner.Id} cannot lock keys of shard {shard} that another one holds.");
        owner.IsPinned = true;
        _pinned.Add(owner);
    }

    private void MarkWritten(LockOwner owner, LockKey key)
    {
        KeyClaim claim = _queues[key];
        while (claim.Owner != owner)
            claim = claim.NextOfKey!;
        if (!claim.IsWritten)
            Written.Add(key.Hash);
        claim.IsWritten = true;
    }

    private bool TryUnlock(LockOwner owner)
    {
        if (!owner.IsPinned)
            return false;
        owner.IsPinned = false;
        _pinned.Remove(owner);
        owner.ReservedGrowth?.End();
        owner.ReservedGrowth = null;
        for (KeyClaim? claim = owner.Claims; claim is not null; claim = claim.NextOfOwner)
        {
            if (claim.IsWritten)
                Written.Remove(claim.Key.Hash);
            claim.IsWritten = false;
        }

        return true;
    }
}
