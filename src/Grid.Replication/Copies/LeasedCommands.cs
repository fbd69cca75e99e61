using System.Collections.Frozen;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>Runs the commands that read one key on a replica, under the rules of <see cref="LeasedRead"/>. It never waits.</summary>
/// <remarks>Guarded by the copy's lock.</remarks>
internal sealed class LeasedCommands : IShardRules, ICallThread
{
    /// <summary>A larger reply needs a batch, whose client checks that there is memory to copy it.</summary>
    private const int MaxReplyBytes = 256 << 10;

    /// <summary>The commands whose results depend only on the contents of their key, and not on a clock, a cursor or the primary.</summary>
    private const string List = """
        HGET HMGET HEXISTS HSTRLEN HLEN HGETALL HKEYS HVALS LLEN LRANGE LINDEX LPOS SCARD SMEMBERS SISMEMBER SMISMEMBER
        ZCARD ZSCORE ZMSCORE ZRANK ZREVRANK ZCOUNT ZLEXCOUNT ZRANGE ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZRANGEBYLEX ZREVRANGEBYLEX
        GEOPOS GEOHASH GEODIST GEOSEARCH XLEN XRANGE XREVRANGE GET STRLEN GETRANGE GETBIT BITCOUNT BITPOS TYPE EXISTS MGET
        """;

    private static readonly FrozenSet<string> Names = List.Split([' ', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries).ToFrozenSet();

    private readonly CommandContext _context;
    private readonly CommandHost _host;
    private readonly PooledList<(int Start, int Length)> _arguments = [];
    private readonly ReusableBuffer _reply = new();

    public LeasedCommands(ShardCopy copy, CommandHost host)
    {
        _context = new CommandContext(new Transaction(copy.Store, this) { Shard = copy.Shard });
        _host = new CommandHost { Limits = host.Limits, Memory = host.Memory, Permissions = host.Permissions, Thread = this };
    }

    bool ICallThread.IsShared => true;

    /// <summary>A command that reports any progress is too long, because the replica's acknowledgements wait for the lock.</summary>
    bool ICallThread.IsSliceOver => true;

    /// <summary>Runs a command and appends its <see cref="OperationResult"/>. Callable from any thread.</summary>
    /// <param name="copy">The copy of the key's shard.</param>
    /// <param name="host">The silo's limits and permissions.</param>
    /// <param name="keyspace">The keyspace, which must not have a backing store.</param>
    /// <param name="operation">The command.</param>
    /// <param name="now">A time after the request arrived.</param>
    /// <param name="result">Receives the result.</param>
    /// <returns>False if the command is declined. So is every command that fails, because the primary reports and audits errors.</returns>
    public static bool TryExecute(ShardCopy copy, CommandHost host, string keyspace, in Operation operation, Instant now, PooledBuffer result)
    {
        if (copy.ReadLease is null || !LeasedRead.TryLock(copy))
            return false;
        try
        {
            return copy.ReadLease is { } lease && lease.Covers(copy, keyspace, now)
                && (copy.Commands ??= new LeasedCommands(copy, host)).TryRun(copy, lease, keyspace, operation, now, result);
        }
        finally
        {
            copy.Gate.Exit();
        }
    }

    bool IShardRules.Owns(string keyspace, ReadOnlySpan<byte> key) => true;

    long IShardRules.DefaultTimeToLiveMs(string keyspace) => 0;

    private bool TryRun(ShardCopy copy, ReadLease lease, string keyspace, in Operation operation, Instant now, PooledBuffer result)
    {
        ulong hash = KeyHash.Compute(operation.Key);
        if (!ReadsOnlyItsKey(operation) || lease.Pending.Locks.MayContain(hash) || !lease.Pending.IsCurrent(hash, copy.Applied))
            return false;
        Transaction transaction = _context.Transaction;
        transaction.Begin(lease.WithPrimaryClock(now).UnixMs, wallAheadMs: 0, isReadOnly: true);
        transaction.Work.Forget();
        try
        {
            CommandCall call = new(_host, keyspace, operation.Principal);
            _context.Run(call, operation.Value, new RespWriter(_reply.Buffer, !operation.Flags.HasFlag(OperationFlags.Resp2)), seed: 0);
            ReadOnlySpan<byte> reply = _reply.Buffer.Span;
            if (reply is [(byte)RespType.Error, ..] or { Length: > MaxReplyBytes } || transaction.Entries is not [var entry])
                return false;
            if (entry.StoredState == EntryState.Expired || entry.Type == ExpiringHashLayout.Type)
                return false;

            Keyspace? data = copy.Store.Find(keyspace);
            bool isFound = entry.StoredState == EntryState.Live;
            if (!lease.Confirm(copy, isFound ? data : null, hash, copy.Applied))
                return false;
            data?.CountSharedRead(hash, isFound);
            copy.Sampler.Note(keyspace, operation.Key, hash, entry.RoughBytes, now.MonotonicMs);
            new OperationResult { HasValue = true, Value = reply, Version = entry.Version }.Write(result);
            return true;
        }
        finally
        {
            transaction.End();
            _reply.Clear();
        }
    }

    private bool ReadsOnlyItsKey(in Operation operation)
    {
        CommandArguments arguments = CommandArguments.Parse(operation.Value, _arguments);
        return arguments.Count > 1 && CommandTable.Standard.Find(arguments[0]) is { } spec && Names.Contains(spec.Name)
            && (spec.Keys.Last == 1 || arguments.Count == 2) && arguments[1].SequenceEqual(operation.Key);
    }
}
