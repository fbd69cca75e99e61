using System.Diagnostics;
using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Telemetry;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Silo.Telemetry;
using Grid.Storage;

namespace Grid.Node.Primaries;

/// <summary>Executes direct reads on the silo's primaries and replicas, without locks. A read that would have to wait is declined.</summary>
/// <remarks>Thread-safe. It looks up several keys at a time, so that their cache misses overlap.</remarks>
/// <param name="shards">The silo's primaries.</param>
/// <param name="layout">Returns the current number of shards and the routing of keyspaces.</param>
/// <param name="shardOf">Returns the shard of a key.</param>
/// <param name="meter">Counts the reads.</param>
/// <param name="clock">Returns the current time.</param>
internal sealed class ReadExecutor(
    LocalShards shards,
    Func<(int ShardCount, KeyspaceRouting Routing)> layout,
    ReadExecutor.ShardOfKey shardOf,
    OperationMeter meter,
    Func<Instant> clock)
{
    /// <summary>The reply size from which the remaining reads are declined.</summary>
    private const int MaxReplyBytes = 4 << 20;

    /// <summary>The number of reads that are prefetched together.</summary>
    private const int WindowReads = 32;

    [ThreadStatic]
    private static Scratch? _scratch;

    /// <summary>Decides whether a connection may read a keyspace, given its UTF-8 name.</summary>
    public delegate bool MayRead(ReadOnlySpan<byte> keyspace);

    /// <summary>Returns the shard of a key in a keyspace, as clients compute it.</summary>
    public delegate int ShardOfKey(KeyspaceRouting routing, string keyspace, ReadOnlySpan<byte> key, int shardCount, ulong? keyHash);

    /// <summary>The copies for the shards whose primaries are elsewhere.</summary>
    public ReplicaReads Replicas { get; init; } = ReplicaReads.None;

    /// <summary>Returns whether clients may cache a keyspace under leases, which the results of their reads then offer.</summary>
    public Func<string, bool> HasLeasedCache { get; init; } = static _ => false;

    /// <summary>Executes the direct queries on the same shards.</summary>
    public QueryExecutor Queries => field ??= new(shards, layout, meter, clock);

    /// <summary>Returns whether a request was routed as the silo would route it.</summary>
    public static bool IsCurrent(KeyspaceRouting routing, long version, string keyspace) =>
        routing.AgreesWith(version, keyspace) && routing.AllowsDirectReads(keyspace);

    /// <summary>Executes a request.</summary>
    /// <param name="request">The request.</param>
    /// <param name="mayRead">The connection's permissions.</param>
    /// <param name="arrivedAt">The timestamp of the request's arrival.</param>
    /// <returns>The reply, which is valid until the thread's next call.</returns>
    /// <exception cref="Formats.Binary.MalformedException">The request is corrupt.</exception>
    public ReadOnlySpan<byte> Execute(ReadOnlySpan<byte> request, MayRead mayRead, long arrivedAt)
    {
        Scratch scratch = _scratch ??= new Scratch();
        PooledBuffer reply = scratch.ClearReply();
        DirectReadReader reader = new(request);
        (int shardCount, KeyspaceRouting routing) = layout();
        Instant now = clock();
        BatchTally tally = new(arrivedAt);
        string? keyspace = null;
        BackedKeyspace? backed = null;
        bool offersLease = false;
        for (int count = WindowReads; count == WindowReads;)
        {
            for (count = 0; count < WindowReads && reader.MoveNext(); count++)
            {
                if (reader.StartsKeyspace)
                {
                    keyspace = Admit(scratch.NameOf(reader.Keyspace), reader, routing, mayRead);
                    backed = keyspace is null ? null : routing.FindBacked(keyspace);
                    offersLease = keyspace is not null && HasLeasedCache(keyspace);
                }

                scratch.Window[count].Backed = backed;
                scratch.Window[count].OffersLease = offersLease;
                Locate(ref scratch.Window[count], reader, keyspace, routing, shardCount, now);
            }

            Execute(scratch.Window.AsSpan(0, count), request, now, reply, ref tally);
        }

        if (tally.Count > 0)
            meter.Count(tally, BatchStatus.Ok);
        return reply.Span;
    }

    /// <summary>Executes one read for a caller in this process. It appends no result if it declines.</summary>
    public ReadDecline Read(int shard, string name, ReadOnlySpan<byte> key, OperationKind kind, long routingVersion, PooledBuffer result)
    {
        BatchTally tally = new(Stopwatch.GetTimestamp());
        Instant now = clock();
        KeyspaceRouting routing = layout().Routing;
        if (!IsCurrent(routing, routingVersion, name))
            return ReadDecline.NeedsPrimary;
        if (!DirectTarget.TryBegin(shards, Replicas, shard, name, now, out DirectTarget target))
            return HasCopy(shard) ? ReadDecline.NoLease : ReadDecline.NoCopy;
        ulong hash = KeyHash.Compute(key);
        OperationStatus status = LeasedRead.Execute(
            target.Copy!, target.Keyspace, routing.FindBacked(name), kind, key, hash, now, number: 0, result, out ReadDecline decline);
        target.Count(hash, status);
        if (status == DirectReadReader.Declined)
            return decline;
        tally.Add(new BatchTally.Group(meter.TallyOf(target.Keyspace?.Name ?? ""), kind, status, 1));
        meter.Count(tally, BatchStatus.Ok);
        return ReadDecline.None;
    }

    /// <summary>Returns whether <see cref="Read"/> has answered.</summary>
    public bool TryRead(int shard, string name, ReadOnlySpan<byte> key, OperationKind kind, long routingVersion, PooledBuffer result) =>
        Read(shard, name, key, kind, routingVersion, result) == ReadDecline.None;

    /// <summary>Like <see cref="Read"/>, for a command that reads one key of a replica. A primary runs commands in its own steps.</summary>
    public ReadDecline ReadCommand(int shard, string name, in Operation operation, long routingVersion, PooledBuffer result)
    {
        if (shards.Find(shard) is not null || Replicas.Find(shard) is not { } copy)
            return ReadDecline.NoCopy;
        BatchTally tally = new(Stopwatch.GetTimestamp());
        KeyspaceRouting routing = layout().Routing;
        Instant now = clock();
        bool isAnswered = IsCurrent(routing, routingVersion, name) && routing.FindBacked(name) is null
            && LeasedCommands.TryExecute(copy, Replicas.Commands(), name, operation, now, result);
        Replicas.Count(isAnswered);
        if (!isAnswered)
            return LeasedRead.TryBegin(copy, name, now, out _) ? ReadDecline.NeedsPrimary : ReadDecline.NoLease;
        tally.Add(new BatchTally.Group(meter.TallyOf(copy.Store.Find(name)?.Name ?? ""), operation.Kind, OperationStatus.Ok, 1));
        meter.Count(tally, BatchStatus.Ok);
        return ReadDecline.None;
    }

    /// <summary>Counts a read in this process that must follow an earlier call, as declined if the silo has a replica for it.</summary>
    public ReadDecline Bypass(int shard)
    {
        if (shards.Find(shard) is not null)
            return ReadDecline.EarlierCall;
        if (Replicas.Find(shard) is null)
            return ReadDecline.NoCopy;
        Replicas.Count(isAnswered: false);
        return ReadDecline.EarlierCall;
    }

    private bool HasCopy(int shard) => shards.Find(shard) is not null || Replicas.Find(shard) is not null;

    /// <summary>Returns the name of the keyspace, or null if its reads are declined. The batch that follows then reports the cause.</summary>
    private static string? Admit(string name, in DirectReadReader reader, KeyspaceRouting routing, MayRead mayRead) =>
        IsCurrent(routing, reader.RoutingVersion, name) && mayRead(reader.Keyspace) ? name : null;

    private void Locate(ref WindowRead read, in DirectReadReader reader, string? keyspace, KeyspaceRouting routing, int shardCount, Instant now)
    {
        read.Kind = reader.Kind;
        read.KeyStart = reader.KeyStart;
        read.KeyLength = reader.Key.Length;
        read.Hash = KeyHash.Compute(reader.Key);
        read.Target = default;
        if (keyspace is null)
            return;
        int shard = shardOf(routing, keyspace, reader.Key, shardCount, read.Hash);
        DirectTarget.TryBegin(shards, Replicas, shard, keyspace, now, out read.Target);
    }

    private void Execute(Span<WindowRead> reads, ReadOnlySpan<byte> request, Instant now, PooledBuffer reply, ref BatchTally tally)
    {
        if (reads.Length > 1)
            Prefetch(reads);
        (string Keyspace, OperationKind Kind, OperationStatus Status) run = ("", default, default);
        int runLength = 0;
        foreach (ref readonly WindowRead read in reads)
        {
            ReadOnlySpan<byte> key = request.Slice(read.KeyStart, read.KeyLength);
            long number = read.OffersLease ? CacheLease.Offer : 0;
            OperationStatus status = read.Target.Copy is not { } copy || reply.Length >= MaxReplyBytes
                ? DirectReadReader.Declined
                : LeasedRead.Execute(copy, read.Target.Keyspace, read.Backed, read.Kind, key, read.Hash, now, number, reply, out _);
            read.Target.Count(read.Hash, status);
            if (status == DirectReadReader.Declined)
            {
                new OperationResult { Status = status }.Write(reply);
                continue;
            }

            (string, OperationKind, OperationStatus) outcome = (read.Target.Keyspace?.Name ?? "", read.Kind, status);
            if (runLength > 0 && outcome != run)
            {
                tally.Add(new BatchTally.Group(meter.TallyOf(run.Keyspace), run.Kind, run.Status, runLength));
                runLength = 0;
            }

            run = outcome;
            runLength++;
        }

        if (runLength > 0)
            tally.Add(new BatchTally.Group(meter.TallyOf(run.Keyspace), run.Kind, run.Status, runLength));

        // An idle thread must not keep a dropped copy alive.
        reads.Clear();
    }

    /// <summary>Keep these loops short: the CPU overlaps address translations only if their prefetches are close together.</summary>
    private static void Prefetch(ReadOnlySpan<WindowRead> reads)
    {
        foreach (ref readonly WindowRead read in reads)
            read.Target.Keyspace?.PrefetchSlotsShared(new ReadOnlySpan<ulong>(in read.Hash));
        foreach (ref readonly WindowRead read in reads)
            read.Target.Keyspace?.PrefetchRecordsShared(new ReadOnlySpan<ulong>(in read.Hash));
    }

    private struct WindowRead
    {
        public DirectTarget Target;
        public BackedKeyspace? Backed;
        public ulong Hash;
        public int KeyStart;
        public int KeyLength;
        public OperationKind Kind;
        public bool OffersLease;
    }

    /// <summary>The buffers of one thread. They stay in its CPU's cache, whichever connection it serves.</summary>
    private sealed class Scratch
    {
        private const int ReplyBytes = 256 << 10;

        private readonly string?[] _recentNames = new string?[16];
        private PooledBuffer _reply = PooledBuffer.Rent(ReplyBytes);
        private int _nextName;

        public WindowRead[] Window { get; } = new WindowRead[WindowReads];

        public PooledBuffer ClearReply()
        {
            if (_reply.Capacity > ReplyBytes)
            {
                _reply.Release();
                _reply = PooledBuffer.Rent(ReplyBytes);
            }

            _reply.Truncate(0);
            return _reply;
        }

        public string NameOf(ReadOnlySpan<byte> keyspace)
        {
            foreach (string? name in _recentNames)
            {
                if (name is not null && Ascii.Equals(keyspace, name))
                    return name;
            }

            _nextName = (_nextName + 1) % _recentNames.Length;
            return _recentNames[_nextName] = Encoding.UTF8.GetString(keyspace);
        }
    }
}
