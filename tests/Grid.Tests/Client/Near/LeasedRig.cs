using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Near;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Serialization;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Client.Near;

/// <summary>A real primary and clients with leased caches, on the test's thread and on virtual time.</summary>
internal sealed class LeasedRig(params IEnumerable<string> leased) : IShardTransport, IClusterInfoSource, IWorkQueue
{
    private const int StepMs = 50;

    private static readonly ServiceProvider Services = new ServiceCollection().AddSerializer().BuildServiceProvider();

    private readonly Queue<IThreadPoolWorkItem> _work = new();
    private readonly List<(Task<byte[]> Bytes, TaskCompletionSource<PooledBuffer> Reply)> _requests = [];
    private readonly List<(Task<byte[]> Bytes, TaskCompletionSource<PooledBuffer> Reply)> _held = [];
    private int _clients;

    public PrimaryRig Primary { get; } = new(new PrimaryOptions { Replicas = 0, MinInSync = 0, LeasedCaches = leased.ToHashSet() });

    public FakeTimeProvider Time { get; } = new(DateTimeOffset.FromUnixTimeMilliseconds(1_700_000_001_000));

    /// <summary>The number of operations that the clients have sent, without their requests for leases.</summary>
    public int Operations { get; private set; }

    /// <summary>The total size of the requests and replies.</summary>
    public long TransferredBytes { get; private set; }

    /// <summary>While this is set, the replies to new requests wait for <see cref="ReleaseReplies"/>.</summary>
    public bool HoldsReplies { get; set; }

    public IGrid Connect(long cacheBytes = 64 << 20)
    {
        GridClientOptions options = new() { MaxNearCacheBytes = cacheBytes };
        OperationDispatcher dispatcher = new(options, new ShardRouter(this), this, Time, this, new Random(++_clients));
        NearCache near = new(dispatcher);
        dispatcher.Cluster.BeginOpening();
        Pump();
        return new GridClient(dispatcher, new OrleansGridSerializer(Services.GetRequiredService<Serializer>))
        {
            NearCache = near,
            LeasedCache = new LeasedCache(dispatcher, near.Store, near.Clock),
        };
    }

    /// <summary>Completes a call. Time passes only if the call needs that.</summary>
    public T Run<T>(ValueTask<T> call)
    {
        Task<T> task = call.AsTask();
        Run(new ValueTask(task));
        return task.Result;
    }

    /// <inheritdoc cref="Run{T}"/>
    public void Run(ValueTask call)
    {
        Pump();
        for (int step = 0; step < 1000 && !call.IsCompleted; step++)
            Wait(StepMs);
        Assert.True(call.IsCompleted);
        call.AsTask().GetAwaiter().GetResult();
    }

    /// <summary>Completes a call, and returns the number of operations that were sent meanwhile.</summary>
    public int Count<T>(Func<ValueTask<T>> call)
    {
        int before = Operations;
        Run(call());
        return Operations - before;
    }

    public void Wait(int ms)
    {
        for (int passed = 0; passed < ms; passed += StepMs)
        {
            Primary.Wait(StepMs);
            Time.Advance(TimeSpan.FromMilliseconds(StepMs));
            Pump();
        }
    }

    /// <summary>Runs the queued work and delivers the replies, until nothing is left to do.</summary>
    public void Pump()
    {
        while (true)
        {
            while (_work.TryDequeue(out IThreadPoolWorkItem? work))
                work.Execute();
            int index = _requests.FindIndex(static request => request.Bytes.IsCompleted);
            if (index < 0)
                return;
            (Task<byte[]> bytes, TaskCompletionSource<PooledBuffer> reply) = _requests[index];
            _requests.RemoveAt(index);
            TransferredBytes += bytes.Result.Length;
            PooledBuffer received = PooledBuffer.RentReceived(bytes.Result.Length);
            bytes.Result.CopyTo(received.WritableSpan);
            reply.SetResult(received);
        }
    }

    public void ReleaseReplies()
    {
        _requests.AddRange(_held);
        _held.Clear();
    }

    void IWorkQueue.Queue(IThreadPoolWorkItem work) => _work.Enqueue(work);

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() =>
        new(new ClusterInfo(1, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "test"));

    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
    {
        Operations += RequestHeader.Read(request.Span, out int operations).Number == 0 ? 0 : operations;
        Ticket ticket = new() { Bytes = new() };
        TaskCompletionSource<PooledBuffer> reply = new();
        (HoldsReplies ? _held : _requests).Add((ticket.Bytes.Task, reply));
        TransferredBytes += request.Length;
        Primary.Core.Execute(ticket, request, Primary.Now);
        Primary.Core.Flush(Primary.Now);
        return new(reply.Task);
    }
}
