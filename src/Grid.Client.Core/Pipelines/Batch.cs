using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;

namespace Grid.Client.Pipelines;

/// <summary>One operation in a batch.</summary>
/// <param name="Operation">The call, or null after it has timed out or moved to another batch.</param>
/// <param name="Index">The operation's index within the call.</param>
internal readonly record struct BatchEntry(PendingOperation? Operation, int Index)
{
    /// <summary>The entry of an operation that has no effect as part of this batch. It has failed, or will be sent again.</summary>
    public static readonly BatchEntry Withdrawn = new(null, -1);

    public bool IsWithdrawn => Index < 0;
}

/// <summary>Identifies the sender and target of a pipeline's batches.</summary>
/// <param name="Shard">The target shard.</param>
/// <param name="ShardCount">The shard count that was used to route keys.</param>
/// <param name="Client">The id of this client incarnation.</param>
/// <param name="RoutingVersion">The version of the routing that was used for keyspaces.</param>
internal readonly record struct BatchAddress(int Shard, int ShardCount, ulong Client, long RoutingVersion = KeyspaceRouting.InitialVersion);

/// <summary>
/// Operations that are sent to one shard together: the request buffer and the call that waits for each result. The pipeline's lock guards
/// all state, except that the entries of a completed batch belong to the thread that received the reply.
/// </summary>
internal sealed class Batch
{
    /// <summary>A pooled batch keeps a buffer up to this size. The shared array pool holds too few for all batches in flight.</summary>
    private const int MaxKeptBytes = 16 * 1024;

    private OperationWriter _writer;
    private BatchAddress _address;
    private int _attemptsInBacklog;

    /// <summary>By position, or null if no operation has had one. A context outlives its entry, whose call can be reused.</summary>
    private OrderContext?[]? _contexts;

    /// <summary>The request buffer. The batch owns one reference.</summary>
    public PooledBuffer Request { get; private set; } = null!;

    /// <summary>The waiting calls in request order. The first <see cref="Count"/> entries are valid.</summary>
    public BatchEntry[] Entries { get; private set; } = new BatchEntry[16];

    /// <summary>The number of operations.</summary>
    public int Count { get; private set; }

    /// <summary>The total size of the operations, as measured by <see cref="SizeOf(in Operation)"/>.</summary>
    public long Bytes { get; private set; }

    /// <summary>The largest number of operations of any call in the batch, including those for other shards.</summary>
    public int LargestCall { get; private set; }

    /// <summary>The settings shared by all operations.</summary>
    public CallSettings Settings { get; private set; }

    /// <summary>The next batch in the queue of unsent batches.</summary>
    public Batch? Next { get; set; }

    /// <summary>Whether the batch accepts no more operations.</summary>
    public bool IsSealed { get; set; }

    /// <summary>The client's sequence number for this shard and epoch, or 0 if none is assigned.</summary>
    public long Number { get; set; }

    /// <summary>The lowest operation number in the batch. The client numbers operations per shard.</summary>
    public long FirstOperation { get; private set; }

    /// <summary>The highest operation number in the batch.</summary>
    public long LastOperation { get; private set; }

    /// <summary>Whether the operations were sent before, so the shard must check each for a duplicate.</summary>
    public bool Repeats { get; set; }

    /// <summary>Whether the operations may have been applied under an earlier batch number.</summary>
    public bool MayBeApplied { get; set; }

    public bool IsAnswered { get; set; }

    /// <summary>Whether the batch must be sent or resent.</summary>
    public bool NeedsSend { get; set; }

    /// <summary>An attempt that has ended, for reuse. It stays with the batch in the pool.</summary>
    public Attempt? SpareAttempt { get; set; }

    /// <summary>The number of attempts in flight.</summary>
    public int AttemptsOut { get; set; }

    /// <summary>The number of unanswered attempts that use the current <see cref="Request"/> buffer and may still read it.</summary>
    public int Lent { get; set; }

    /// <summary>The number of sends under the current batch number.</summary>
    public int Sends { get; set; }

    /// <summary>The time of the latest send. It advances while <see cref="IsInBacklog"/> is true.</summary>
    public long LastSentMs { get; set; }

    /// <summary>Whether an attempt still waits in a carrier's backlog.</summary>
    public bool IsInBacklog => Volatile.Read(ref _attemptsInBacklog) > 0;

    /// <summary>Whether all calls have ended without a reply. A carrier reads this without the pipeline's lock.</summary>
    public bool IsAbandoned { get; set; }

    /// <summary>Whether an attempt under the current number ended with an unknown outcome.</summary>
    public bool IsUnknown { get; set; }

    /// <summary>Whether the operations were answered or abandoned.</summary>
    public bool IsDone { get; set; }

    /// <summary>The reference count, held by the window, attempts in flight and a delivery. At 0 the batch returns to the pool.</summary>
    public int Users { get; set; }

    public long EarliestDeadlineMs { get; private set; }

    public long LatestDeadlineMs { get; private set; }

    /// <summary>The dispatcher's abandoned-call count when this batch was last checked for abandoned calls.</summary>
    public int CleanOfAbandoned { get; set; }

    /// <summary>The number of ticks spent at the head of the queue.</summary>
    public int TicksWaited { get; set; }

    /// <summary>Whether any call in the batch has a span.</summary>
    public bool IsTraced { get; private set; }

    /// <summary>Whether any call in the batch has a <see cref="PendingOperation.Recipient"/>.</summary>
    public bool HasRecipients { get; private set; }

    /// <summary>Whether any operation in the batch writes.</summary>
    public bool HasWrites { get; private set; }

    /// <summary>Whether any operation that a caller waits for must only be looked up.</summary>
    public bool HasLookups { get; private set; }

    /// <summary>Whether any operation in the batch may run for long, like a query, a clear or a procedure.</summary>
    public bool MayRunLong { get; private set; }

    /// <summary>Initializes an empty batch with a new buffer.</summary>
    public void Open(in BatchAddress address, in CallSettings settings, int capacity, int abandonedStamp)
    {
        _address = address;
        Settings = settings;
        Users = 1;
        CleanOfAbandoned = abandonedStamp;
        Begin(Request ?? PooledBuffer.Rent(capacity));
    }

    /// <summary>Appends an operation with the number that it has.</summary>
    public void Add(PendingOperation operation, int index, in Operation data) => Add(operation, index, data, data.Number);

    /// <summary>Appends an operation with the given number.</summary>
    public void Add(PendingOperation operation, int index, in Operation data, long number)
    {
        if (Count == Entries.Length)
        {
            BatchEntry[] larger = new BatchEntry[Count * 2];
            Entries.CopyTo(larger, 0);
            Entries = larger;
        }

        _writer.Write(operation.Keyspace, data, number);
        if (Count == 0)
            FirstOperation = number;
        LastOperation = number;
        bool continuesCall = index > 0 && Count > 0 && Entries[Count - 1].Operation == operation;
        if (operation.Order is not null || _contexts is not null)
            SetContext(operation.Order);
        Entries[Count++] = new BatchEntry(operation, index);
        Bytes += SizeOf(data);
        HasLookups |= data.Flags.HasFlag(OperationFlags.OnlyLookUp);

        // The operations of one call agree in everything below.
        if (continuesCall)
            return;
        LargestCall = Math.Max(LargestCall, operation.OperationCount);
        IsTraced |= operation.Span is not null;
        HasWrites |= operation.IsWrite;
        MayRunLong |= data.Scope != OperationScope.Key && !operation.IsShortInAnyScope;
        HasRecipients |= data.IsCommand && operation.Recipient is not null;
        EarliestDeadlineMs = Math.Min(EarliestDeadlineMs, operation.DeadlineMs);
        LatestDeadlineMs = Math.Max(LatestDeadlineMs, operation.DeadlineMs);
    }

    /// <summary>Counts an attempt that enters or leaves a carrier's backlog. The caller need not hold the pipeline's lock.</summary>
    public void CountInBacklog(int attempts) => Interlocked.Add(ref _attemptsInBacklog, attempts);

    public bool HasContext(OrderContext context) => _contexts is not null && Array.IndexOf(_contexts, context, 0, Count) >= 0;

    public OrderContext? ContextAt(int position) => _contexts?[position];

    /// <summary>Describes the operation that was read from a position of the request.</summary>
    public Footprint FootprintAt(int position, in Operation data) => OrderContext.FootprintOf(ContextAt(position), data);

    /// <summary>Adds the operations to a set, except for those that were withdrawn.</summary>
    public void AddTo(FootprintSet set, bool onlyWrites = false)
    {
        // A batch whose operations were all abandoned stays in the window, but its buffer is not a valid request.
        if (Count == 0)
            return;
        OperationReader reader = new(Request.Span, Count);
        for (int i = 0; reader.TryRead(out Operation data); i++)
        {
            if (!Entries[i].IsWithdrawn && (data.IsWrite || !onlyWrites))
                set.Add(FootprintAt(i, data), data.Number);
        }
    }

    /// <summary>Withdraws an operation. Its result is ignored, and it is removed if the batch has yet to be sent.</summary>
    public void Withdraw(int position)
    {
        Entries[position] = BatchEntry.Withdrawn;
        CleanOfAbandoned--;
    }

    /// <summary>Sets the number of the batch's only operation after that operation has been written.</summary>
    public void NumberOnly(long number)
    {
        FirstOperation = LastOperation = number;
        RequestHeader.PatchFirstOperation(Request, number);
    }

    /// <summary>Returns a request without an address, for operations that wait outside a batch.</summary>
    /// <param name="bytes">The size of the operations that will be written to it.</param>
    public static PooledBuffer NewRequest(long bytes)
    {
        PooledBuffer request = PooledBuffer.Rent((int)Math.Min(RequestHeader.Length + bytes + 256, Array.MaxLength));
        new RequestHeader(0, 0, 0, 0, 0, 1, WriteDurability.Replicated, false).Write(request);
        return request;
    }

    /// <summary>Copies one operation, without its number, to a <see cref="NewRequest"/>.</summary>
    public static PooledBuffer Encode(string keyspace, in Operation data)
    {
        PooledBuffer request = NewRequest(SizeOf(data));
        new OperationWriter(request).Write(keyspace, data, number: 0);
        return request;
    }

    /// <summary>Returns the size that an operation counts against the byte limits.</summary>
    public static int SizeOf(in Operation data) => SizeOf(data.Key.Length, data.Value.Length);

    /// <inheritdoc cref="SizeOf(in Operation)"/>
    public static int SizeOf(int keyLength, int valueLength) => keyLength + valueLength + 32;

    /// <summary>Recomputes the deadlines after entries have timed out. Returns false if no call is still waiting.</summary>
    public bool RefreshDeadlines()
    {
        EarliestDeadlineMs = long.MaxValue;
        LatestDeadlineMs = 0;
        bool hasCaller = false;
        foreach (ref readonly BatchEntry entry in Entries.AsSpan(0, Count))
        {
            if (entry.Operation is not { IsOver: false } operation)
                continue;
            hasCaller = true;
            EarliestDeadlineMs = Math.Min(EarliestDeadlineMs, operation.DeadlineMs);
            LatestDeadlineMs = Math.Max(LatestDeadlineMs, operation.DeadlineMs);
        }

        return hasCaller;
    }

    /// <summary>Removes operations whose callers no longer wait. The batch must be known not to have been applied.</summary>
    /// <returns>The number and size of the removed operations.</returns>
    public (int Operations, long Bytes) DropAbandoned()
    {
        (int count, long bytes) = (Count, Bytes);
        PooledBuffer old = Request;
        Begin(PooledBuffer.Rent(old.Length));
        OperationReader reader = new(old.Span, count);
        for (int i = 0; reader.TryRead(out Operation data); i++)
        {
            if (Entries[i].Operation is { IsOver: false } operation)
                Add(operation, Entries[i].Index, data);
        }

        Array.Clear(Entries, Count, count - Count);
        _contexts?.AsSpan(Count, count - Count).Clear();
        old.Release();
        return (count - Count, bytes - Bytes);
    }

    /// <summary>Writes the numbers, epoch and timeout into the header. Copies the buffer first if an attempt may still read it.</summary>
    public void Address(long epoch, long acknowledgedBelow, long settledBelow, int timeoutMs, bool needsSession = true)
    {
        if (Lent > 0)
        {
            PooledBuffer old = Request;
            Request = PooledBuffer.Rent(old.Length);
            Request.Write(old.Span);
            Lent = 0;
            old.Release();
        }

        RequestHeader.PatchCount(Request, Count);
        RequestHeader.PatchOrder(Request, Number, epoch, acknowledgedBelow, timeoutMs);
        RequestHeader.PatchSession(Request, settledBelow, Repeats && needsSession);
        if (Repeats && needsSession)
            OnlyLookUpAbandoned();
    }

    /// <summary>Releases the buffer and resets the batch for reuse.</summary>
    public void Close()
    {
        if (Request.Capacity > MaxKeptBytes || !Request.TryClear())
        {
            Request.Release();
            Request = null!;
        }

        _writer = default;
        Array.Clear(Entries, 0, Count);
        _contexts?.AsSpan(0, Count).Clear();
        Next = null;
        IsAbandoned = false;
        Number = 0;
        Count = Sends = Lent = AttemptsOut = TicksWaited = 0;
        IsSealed = IsUnknown = IsDone = IsAnswered = NeedsSend = Repeats = MayBeApplied = false;
    }

    /// <summary>A batch that may have been applied keeps its operations, but a resend must not run those that no caller waits for.</summary>
    private void OnlyLookUpAbandoned()
    {
        OperationReader reader = new(Request.Span, Count);
        for (int i = 0; reader.TryRead(out _); i++)
        {
            if (Entries[i].Operation is not { IsOver: false })
                reader.SetOnlyLookUp(Request.WritableSpan);
        }
    }

    private void SetContext(OrderContext? context)
    {
        if (_contexts is null || _contexts.Length <= Count)
            Array.Resize(ref _contexts, Entries.Length);
        _contexts[Count] = context;
    }

    private void Begin(PooledBuffer empty)
    {
        Request = empty;
        new RequestHeader(_address.Shard, _address.Client, 0, 0, 0, 1, Settings.WireDurability, Settings.Committed)
        {
            ShardCount = _address.ShardCount,
            RoutingVersion = _address.RoutingVersion,
            WantsProgress = Settings.IsBulk,
        }.Write(Request);
        _writer = new OperationWriter(Request);
        Count = LargestCall = 0;
        Bytes = 0;
        IsTraced = HasRecipients = HasWrites = HasLookups = MayRunLong = false;
        EarliestDeadlineMs = long.MaxValue;
        LatestDeadlineMs = 0;
    }
}
