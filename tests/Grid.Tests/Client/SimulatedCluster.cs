using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Local;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Telemetry;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>The probability of each fault, per call.</summary>
/// <param name="Refused">The call throws before anything is sent.</param>
/// <param name="Lost">The request never arrives, and the call fails.</param>
/// <param name="ReplyLost">The request is executed but the call fails, sometimes long before the execution.</param>
/// <param name="Silent">The request or reply is lost, and no error is reported for 30 s.</param>
/// <param name="Twice">A request that was not refused is delivered again later.</param>
internal sealed record FaultRates(double Refused, double Lost, double ReplyLost, double Silent, double Twice)
{
    public static readonly FaultRates None = new(0, 0, 0, 0, 0);
}

/// <summary>
/// A client and fake shards on one thread and virtual time, for tests that script one situation. Requests are read on arrival, not when
/// they are sent, which detects a client that reuses a buffer too early.
/// </summary>
internal sealed class SimulatedCluster : IShardTransport, IClusterInfoSource, IWorkQueue
{
    private const long ResponseTimeoutMs = 30_000;

    private readonly PriorityQueue<Action, (long At, long Sequence)> _events = new();
    private readonly List<IThreadPoolWorkItem> _work = [];
    private long _sequence;

    public SimulatedCluster(
        int seed,
        int shards = 3,
        Action<GridClientOptions>? configure = null,
        ILocalCopies? localCopies = null,
        ClientMeter? meter = null)
    {
        Random = new Random(seed);
        Options = new GridClientOptions();
        configure?.Invoke(Options);
        Shards = MakeShards(shards, lineage: 1);
        Dispatcher = new OperationDispatcher(Options, new ShardRouter(this), this, Time, this, new Random(seed + 1), localCopies, meter);
        Grid = new GridClient(Dispatcher, new FailingSerializer());
    }

    public GridClientOptions Options { get; }

    public VirtualTime Time { get; } = new();

    public Random Random { get; }

    public FakeShard[] Shards { get; private set; }

    public OperationDispatcher Dispatcher { get; }

    public IGrid Grid { get; }

    public FaultRates FaultRates { get; set; } = FaultRates.None;

    /// <summary>The maximum message delay, in milliseconds.</summary>
    public int DelayMaxMs { get; set; } = 3;

    /// <summary>Whether the cluster responds at all.</summary>
    public bool IsReachable { get; set; } = true;

    /// <summary>A keyspace that the cluster reports as confined to one shard, in the second version of its routing.</summary>
    public string? SingleShardKeyspace { get; set; }

    /// <summary>The number of changes of the routing that have moved keys.</summary>
    public int Conversions { get; set; }

    /// <summary>Whether the client has direct connections and sends inline. A reply may then arrive before its call is awaited.</summary>
    public bool IsDirect { get; set; }

    /// <summary>The number of calls made.</summary>
    public int Calls { get; private set; }

    /// <summary>The encoded requests, in order of arrival.</summary>
    public List<byte[]> Arrived { get; } = [];

    /// <summary>Takes the place of the network and the fake shards, or is null.</summary>
    public Func<int, PooledBuffer, ValueTask<PooledBuffer>>? Server { get; init; }

    public void Queue(IThreadPoolWorkItem work) => _work.Add(work);

    public ValueTask<ClusterInfo> GetAsync()
    {
        if (!IsReachable)
            throw new TimeoutException("The cluster is unreachable.");
        return new(new ClusterInfo(Shards.Length, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "fake")
        {
            SingleShardKeyspaces = SingleShardKeyspace is null ? [] : [SingleShardKeyspace],
            RoutingVersion = KeyspaceRouting.InitialVersion + (SingleShardKeyspace is null ? 0 : 1) + (2 * Conversions),
            Conversions = Conversions,
        });
    }

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        if (Server is not null)
            return Server(shard, request);
        double draw = Random.NextDouble();
        FaultRates m = FaultRates;
        if ((draw -= m.Refused) < 0)
            throw new InvalidOperationException("not connected");
        Calls++;
        TaskCompletionSource<PooledBuffer> answer = new();
        if (IsDirect && Random.Next(2) == 0)
            Arrive(shard, request, reply => answer.TrySetResult(reply.HandOver()));
        else if ((draw -= m.Lost) < 0)
            After(Delay(), () => answer.TrySetException(new InvalidOperationException("rejected")));
        else if ((draw -= m.ReplyLost) < 0)
            LoseReply(shard, request, answer);
        else if ((draw -= m.Silent) < 0)
            BeSilent(shard, request, answer);
        else
            Deliver(shard, request, answer);
        return new(answer.Task);
    }

    /// <summary>Replaces the cluster with a new one. All data is lost.</summary>
    public void Recreate(int shards) => Shards = MakeShards(shards, Shards[0].Lineage + 1);

    /// <summary>Schedules <paramref name="action"/> after a delay.</summary>
    public void After(long ms, Action action) => _events.Enqueue(action, (Time.NowMs + ms, _sequence++));

    /// <summary>Advances time and runs all due events in an order that the seed determines.</summary>
    public void Run(long ms)
    {
        long end = Time.NowMs + ms;
        while (true)
        {
            if (_work.Count > 0)
            {
                int i = Random.Next(_work.Count);
                IThreadPoolWorkItem work = _work[i];
                _work.RemoveAt(i);
                work.Execute();
                continue;
            }

            long next = Math.Min(_events.TryPeek(out _, out (long At, long Sequence) due) ? due.At : long.MaxValue, Time.NextMs ?? long.MaxValue);
            if (next > end)
                break;
            Time.AdvanceTo(next);
            foreach (FakeShard shard in Shards)
                shard.Tick(Time.NowMs);
            if (_events.TryPeek(out _, out due) && due.At <= Time.NowMs)
                _events.Dequeue()();
        }

        Time.AdvanceTo(end);
    }

    /// <summary>Runs until <paramref name="task"/> completes and returns its result.</summary>
    public T Get<T>(ValueTask<T> task, long withinMs = 60_000)
    {
        Task<T> whole = task.AsTask();
        for (long ms = 0; !whole.IsCompleted && ms < withinMs; ms += 10)
            Run(10);
        Assert.True(whole.IsCompleted, $"not over after {withinMs} ms");
        return whole.GetAwaiter().GetResult();
    }

    private void Deliver(int shard, PooledBuffer request, TaskCompletionSource<PooledBuffer> answer) =>
        After(Delay(), () => Arrive(shard, request, reply => After(Delay(), () => answer.TrySetResult(reply.HandOver()))));

    private void LoseReply(int shard, PooledBuffer request, TaskCompletionSource<PooledBuffer> answer)
    {
        After(Random.Next(400), () => Arrive(shard, request, static reply => reply.Release()));
        After(Random.Next(200), () => answer.TrySetException(new InvalidOperationException("the silo is gone")));
    }

    private void BeSilent(int shard, PooledBuffer request, TaskCompletionSource<PooledBuffer> answer)
    {
        if (Random.Next(2) == 0)
            After(Random.Next(400), () => Arrive(shard, request, static reply => reply.Release()));
        After(ResponseTimeoutMs, () => answer.TrySetException(new TimeoutException("no response")));
    }

    /// <summary>Delivers a request to a shard.</summary>
    private void Arrive(int shard, PooledBuffer request, Action<PooledBuffer> answer)
    {
        byte[] bytes = request.Span.ToArray();
        Arrived.Add(bytes);
        BatchStatus? reported = null;
        if (shard >= Shards.Length)
        {
            answer(ReplyHeader.Refusal(BatchStatus.ShardCountChanged, 0, "no such shard", Shards.Length));
            return;
        }

        Shards[shard].Handle(bytes, Time.NowMs, reply =>
        {
            reported = ReplyHeader.Read(reply.Span).Status;
            answer(reply);
        });
        if (Random.NextDouble() >= FaultRates.Twice)
            return;
        After(Random.Next(2000), () =>
        {
            if (shard < Shards.Length && reported is null or BatchStatus.Ok or BatchStatus.Indeterminate)
                Shards[shard].Handle(bytes, Time.NowMs, static reply => reply.Release());
        });
    }

    private FakeShard[] MakeShards(int count, long lineage) =>
        [.. Enumerable.Range(0, count).Select(n => new FakeShard(n, Time) { ShardCount = count, Lineage = lineage })];

    /// <summary>Returns a random message delay.</summary>
    private int Delay() => Random.Next(DelayMaxMs + 1);

    internal sealed class FailingSerializer : IGridSerializer
    {
        public void Serialize<T>(T value, System.Buffers.IBufferWriter<byte> destination) => throw new NotSupportedException($"no serializer for {typeof(T)}");

        public T Deserialize<T>(ReadOnlySpan<byte> source) => throw new NotSupportedException($"no serializer for {typeof(T)}");
    }
}
