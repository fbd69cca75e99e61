using System.IO.Hashing;
using Grid.Client.Operations;
using Grid.Formats.Commands;
using Grid.Formats.Ordering;

namespace Grid.Resp.Sessions;

/// <summary>One operation that a connection sends to a shard, with the facts that <see cref="CommandOrder"/> needs.</summary>
/// <param name="session">The connection.</param>
/// <param name="keyspace">The keyspace.</param>
/// <param name="shard">The shard.</param>
/// <param name="key">The routing key.</param>
/// <param name="isWrite">Whether the operation can write.</param>
internal class ShardCall(RespSession session, string keyspace, int shard, ReadOnlySpan<byte> key, bool isWrite) : PendingReply
{
    private HashSet<ulong>? _otherKeys;

    public RespSession Session => session;

    public string Keyspace => keyspace;

    public int Shard => shard;

    public bool IsWrite => isWrite;

    public bool IsResp3 { get; } = session.State.IsResp3;

    /// <summary>Whether it goes to its shard regardless of the routing key.</summary>
    public bool IsForShard { get; init; }

    /// <summary>Whether it is a script or a transaction, which may touch any key and follows all earlier writes.</summary>
    public bool IsBarrier { get; init; }

    /// <summary>
    /// Whether it adds to a list, set, sorted set or stream. The element may name a value that the connection has just written, so the
    /// call follows the earlier writes of other commands, except for those that take elements.
    /// </summary>
    public bool IsInsertion { get; init; }

    /// <summary>Whether it suits a <see cref="CallGroup"/>: a client's own command on few keys, none of them watched.</summary>
    public bool IsGroupable { get; set; }

    /// <summary>Whether it names keys of several shards.</summary>
    public bool SpansShards { get; private set; }

    /// <summary>Whether the connection alone orders it, by holding back every call that must precede or follow it.</summary>
    public virtual bool IsIndependent => SpansShards && CanWiden;

    /// <summary>
    /// Whether it writes a key that a group in flight may read without it. The connection's later calls then follow it, so that the group
    /// can't see those either.
    /// </summary>
    public bool MayBeOvertaken { get; set; }

    /// <summary>Its cost in the <see cref="BulkAdmission"/>, or 0 if it needs no turn.</summary>
    public int BulkCost { get; set; }

    /// <summary>Whether it is a command that may state a wider scope than its key. A get or a set can't.</summary>
    public bool CanWiden { get; set; }

    /// <summary>Whether it must run as a <see cref="TrackedScriptCall"/>.</summary>
    public bool HasTrackedScript => IsBarrier && CachedScript is not null;

    /// <inheritdoc cref="Tracker.CachedScript"/>
    public CachedRead? CachedScript { get; } = session.State.Tracker?.CachedScript;

    /// <summary>The version of the mutation that the call has made at its shard, or 0 if none is known.</summary>
    public ulong WrittenVersion { get; set; }

    /// <summary>The line in <see cref="ScriptGroups"/> of a script that declares keys of several shards, and otherwise null.</summary>
    public ScriptLine? Line { get; private set; }

    /// <summary>Whether it is ordered with keys other than its routing key.</summary>
    public bool IsWide => IsBarrier || MayBeOvertaken || _otherKeys is not null;

    /// <summary>Receives the reply. If it is null, the reply goes to the client.</summary>
    public TaskCompletionSource<byte[]>? Result { get; set; }

    /// <summary>The command's name, for the slow log.</summary>
    public string Command { get; init; } = "";

    /// <summary>The client, if the call takes elements for it or is an attempt of its wait. Other calls run even if it has gone.</summary>
    public IRecipient? Recipient => IsTake || session.State.Blocked is { Wait: not null } ? session.Presence : null;

    public long StartedAt { get; set; }

    public int RequestBytes { get; set; }

    /// <summary>The position in <see cref="CommandOrder"/>.</summary>
    public int Index { get; set; }

    /// <summary>The hashes of the keys that it names.</summary>
    public IEnumerable<ulong> KeyHashes => _otherKeys?.Prepend(KeyHash) ?? [KeyHash];

    /// <summary>Whether it removes or claims elements for its client.</summary>
    public bool IsTake =>
        isWrite && (PutBackCommand.IsPop(Command) || Command is "LMOVE" or "RPOPLPUSH" or "XREADGROUP" or "XAUTOCLAIM" or "XCLAIM");

    /// <summary>The hash of the routing key.</summary>
    public ulong KeyHash { get; } = XxHash3.HashToUInt64(key);

    private OrderRole RoleInConnection => IsBarrier || MayBeOvertaken ? OrderRole.All(isWrite) : OrderRole.Part(isWrite);

    /// <summary>Records the keys of a command with several.</summary>
    public void AddKeys(CommandArguments arguments, ReadOnlySpan<int> indexes)
    {
        if (indexes.Length > CallGroup.MaxKeysPerCall)
            _otherKeys ??= new HashSet<ulong>(indexes.Length);
        foreach (int index in indexes)
            AddKey(keyspace, arguments[index]);
        Line = ScriptLine.Of(this, arguments, indexes);
    }

    /// <summary>Records a key that the call names.</summary>
    public void AddKey(string keyspaceOfKey, ReadOnlySpan<byte> named)
    {
        if (XxHash3.HashToUInt64(named) is var hash && hash != KeyHash)
            (_otherKeys ??= []).Add(hash);
        IsGroupable &= (_otherKeys?.Count ?? 0) < CallGroup.MaxKeysPerCall && keyspaceOfKey == keyspace;
        SpansShards = SpansShards || session.Server.Data.ShardOf(keyspaceOfKey, named) != shard;
    }

    /// <summary>Returns whether two calls take effect in the order in which they are sent.</summary>
    public bool HasSameRoute(ShardCall other) => KeyHash == other.KeyHash
        && Keyspace == other.Keyspace
        && Line == other.Line
        && (Line is not null || !(IsIndependent || other.IsIndependent));

    /// <summary>Returns whether the shard's pipeline can order this call after an earlier one.</summary>
    public bool SharesPipelineWith(ShardCall earlier) =>
        CanWiden && Shard == earlier.Shard && Keyspace == earlier.Keyspace && !IsIndependent && !earlier.IsIndependent;

    /// <summary>Returns whether this call must take effect after an earlier one of its connection.</summary>
    /// <param name="earlier">The earlier call.</param>
    /// <param name="onAnyKey">The kinds of earlier calls that it follows even if they share no key.</param>
    public bool MustFollow(ShardCall earlier, PlaceAccess onAnyKey = PlaceAccess.None) =>
        RoleInConnection.After(onAnyKey).MustFollow(earlier.RoleInConnection)
        || (OrderRole.All(IsWrite).MustFollow(OrderRole.All(earlier.IsWrite)) && SharesKeyWith(earlier));

    /// <summary>Delivers the reply, which may be an error. Call this once, on any thread, without holding a lock.</summary>
    public virtual void Complete(ReadOnlySpan<byte> reply) => session.OnCompleted(this, session.DeliverScriptMessages(reply));

    /// <summary>Like <see cref="Complete"/>, for an error that is not the command's own reply.</summary>
    public virtual void Fail(ReadOnlySpan<byte> error) => Complete(error);

    private bool SharesKeyWith(ShardCall other) => (KeyHash == other.KeyHash && Keyspace == other.Keyspace)
        || _otherKeys?.Contains(other.KeyHash) == true
        || (other._otherKeys is { } keys && (keys.Contains(KeyHash) || _otherKeys?.Overlaps(keys) == true));
}
