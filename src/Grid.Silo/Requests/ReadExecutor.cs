using System.Text;
using Grid.Client.Routing;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Silo.Copies;
using Grid.Silo.Telemetry;
using Grid.Silo.Time;
using Grid.Storage;

namespace Grid.Silo.Requests;

/// <summary>Executes the direct reads of a request across shards, without locks. A read that would have to wait is declined.</summary>
/// <remarks>Thread-safe. It looks up several keys at a time, so that their cache misses overlap.</remarks>
internal sealed class ReadExecutor(CopyHost copies, GridSettings settings, OperationMeter meter, TimeProvider time)
{
    /// <summary>The reply size from which the remaining reads are declined.</summary>
    private const int MaxReplyBytes = 4 << 20;

    /// <summary>The number of reads that are prefetched together.</summary>
    private const int WindowReads = 32;

    [ThreadStatic]
    private static Scratch? _scratch;

    /// <summary>Decides whether a connection may read a keyspace, given its UTF-8 name.</summary>
    public delegate bool MayRead(ReadOnlySpan<byte> keyspace);

    /// <summary>Executes a request. Call this inside a <see cref="Transport.FlushScope"/>.</summary>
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
        GridOptions options = settings.Current;
        Instant now = time.Now;
        BatchTally tally = new(arrivedAt);
        string? keyspace = null;
        for (int count = WindowReads; count == WindowReads;)
        {
            for (count = 0; count < WindowReads && reader.MoveNext(); count++)
            {
                if (reader.StartsKeyspace)
                    keyspace = Admit(scratch.NameOf(reader.Keyspace), reader, options.Routing, mayRead);
                Locate(ref scratch.Window[count], reader, keyspace, options, now);
            }

            Execute(scratch.Window.AsSpan(0, count), request, now, reply, ref tally);
        }

        if (tally.Count > 0 && !MergedTally.TryAdd(meter, tally, Environment.CurrentManagedThreadId))
            meter.Count(tally, BatchStatus.Ok, Environment.CurrentManagedThreadId);
        return reply.Span;
    }

    /// <summary>Returns the name of the keyspace, or null if its reads are declined. The batch that follows then reports the cause.</summary>
    private static string? Admit(string name, in DirectReadReader reader, KeyspaceRouting routing, MayRead mayRead) =>
        reader.RoutingVersion == routing.Version && !routing.IsFrozen(name) && mayRead(reader.Keyspace) ? name : null;

    private void Locate(ref Read read, in DirectReadReader reader, string? keyspace, GridOptions options, Instant now)
    {
        read.Kind = reader.Kind;
        read.KeyStart = reader.KeyStart;
        read.KeyLength = reader.Key.Length;
        read.Hash = KeyHash.Compute(reader.Key);
        ShardCopy? copy = keyspace is null ? null : copies.Find(options.Routing.ShardOf(keyspace, reader.Key, options.ShardCount))?.Copy;
        read.Copy = copy is not null && LeasedRead.TryBegin(copy, keyspace!, now, out read.Keyspace) ? copy : null;
    }

    private void Execute(Span<Read> reads, ReadOnlySpan<byte> request, Instant now, PooledBuffer reply, ref BatchTally tally)
    {
        if (reads.Length > 1)
            Prefetch(reads);
        (string Keyspace, OperationKind Kind, OperationStatus Status) run = ("", default, default);
        int runLength = 0;
        foreach (ref readonly Read read in reads)
        {
            OperationStatus status = read.Copy is null || reply.Length >= MaxReplyBytes
                ? DirectReadReader.Declined
                : LeasedRead.Execute(read.Copy, read.Keyspace, read.Kind, request.Slice(read.KeyStart, read.KeyLength), read.Hash, now, reply);
            if (status == DirectReadReader.Declined)
            {
                new OperationResult { Status = status }.Write(reply);
                continue;
            }

            read.Keyspace?.CountSharedRead(read.Hash, status == OperationStatus.Ok);
            (string, OperationKind, OperationStatus) outcome = (read.Keyspace?.Name ?? "", read.Kind, status);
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
    private static void Prefetch(ReadOnlySpan<Read> reads)
    {
        foreach (ref readonly Read read in reads)
            read.Keyspace?.PrefetchSlotsShared(new ReadOnlySpan<ulong>(in read.Hash));
        foreach (ref readonly Read read in reads)
            read.Keyspace?.PrefetchRecordsShared(new ReadOnlySpan<ulong>(in read.Hash));
    }

    private struct Read
    {
        /// <summary>This silo's copy of the key's shard, or null if the read is declined.</summary>
        public ShardCopy? Copy;
        public Keyspace? Keyspace;
        public ulong Hash;
        public int KeyStart;
        public int KeyLength;
        public OperationKind Kind;
    }

    /// <summary>The buffers of one thread. They stay in its CPU's cache, whichever connection it serves.</summary>
    private sealed class Scratch
    {
        private const int ReplyBytes = 256 << 10;

        private readonly string?[] _recentNames = new string?[16];
        private PooledBuffer _reply = PooledBuffer.Rent(ReplyBytes);
        private int _nextName;

        public Read[] Window { get; } = new Read[WindowReads];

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
