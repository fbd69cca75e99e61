using System.Diagnostics.Metrics;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Local;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Replication.Time;
using Grid.Silo.Requests;
using Grid.Silo.Telemetry;
using Grid.Tests.Silo;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>A client whose shard has its primary in the same process. Queued work runs only when a test runs it.</summary>
public sealed class LocalPrimaryTests
{
    [Fact]
    public async Task A_lone_set_and_its_reads_complete_synchronously()
    {
        await using Rig rig = new();
        int batches = 0;
        rig.Shard.Executing = () => batches++;

        Assert.True(rig.Set("new").IsCompletedSuccessfully);
        Assert.Equal("new", Text(rig.Get()));
        Assert.True(Done(rig.Keyspace.ExistsAsync("a"u8).AsTask()));
        Assert.Equal(2, Done(rig.Keyspace.GetManyAsync(["a"u8.ToArray(), "b"u8.ToArray()]).AsTask()).Length);
        Assert.Equal(1, batches);
        Assert.True(rig.Dispatcher.Capacity.IsUnused);
    }

    [Fact]
    public async Task A_get_stays_behind_a_set_that_waits_for_a_busy_shard()
    {
        await using Rig rig = new();
        Task<SetResult> set = null!;
        rig.Shard.WhileBusy(() => set = rig.Set("new"));
        Task<byte[]?> get = rig.Get();
        Assert.False(set.IsCompleted || get.IsCompleted);

        rig.RunAll();
        Assert.Equal("new", Text(get));
        Assert.Equal("new", Text(rig.Get()));
    }

    [Fact]
    public async Task A_get_stays_behind_a_call_that_waits_for_admission()
    {
        await using Rig rig = new();
        lock (rig.Dispatcher.Admission.Lock)
            rig.Dispatcher.Admission.Activate();
        rig.Dispatcher.Capacity.Add(rig.Dispatcher.Capacity.MaxOperations, 0);
        _ = rig.Set("new");
        Task<byte[]?> get = rig.Get();

        rig.Dispatcher.Admission.Release(rig.Dispatcher.Capacity.MaxOperations, 0);
        rig.RunAll();
        Assert.Equal("new", Text(get));
    }

    [Fact]
    public async Task A_replicated_set_resumes_its_caller_from_the_work_queue()
    {
        await using Rig rig = new(replicas: 1);
        int items = rig.Shard.ItemsSent;
        Task<SetResult> set = rig.Set("new");
        Assert.Equal(items + 1, rig.Shard.ItemsSent);

        // The acknowledgement produces the reply under the shard's lock.
        rig.Shard.Respond();
        Assert.False(set.IsCompleted);
        rig.RunAll();
        Assert.True(set.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_get_that_the_primary_declines_uses_a_batch()
    {
        await using Rig rig = new(replicas: 1);
        rig.Shard.Copy.FreshUntilMs = 0;
        int batches = 0;
        rig.Shard.Executing = () => batches++;
        Task<byte[]?> get = rig.Get();
        rig.RunAll();
        Assert.Equal(("old", 1), (Text(get), batches));
    }

    [Fact]
    public async Task A_batch_whose_primary_leaves_before_it_runs_is_sent_to_the_grain()
    {
        await using Rig rig = new();
        KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> entry = new("a"u8.ToArray(), "new"u8.ToArray());
        Task<ulong[]> set = rig.Keyspace.SetManyAsync([entry, entry]).AsTask();

        // This runs after the pipeline has passed the batch to the local channel, and before that executes it.
        rig.Work.QueueShort(new ActionWork(() => rig.Hosts.Remove(rig.Shard.Host)));
        rig.RunAll();
        Assert.Equal((2, 1), (Done(set).Length, rig.GrainCalls));
    }

    [Fact]
    public async Task A_thread_that_should_yield_gets_its_result_from_the_work_queue()
    {
        await using Rig rig = new();
        rig.IsYielding = true;
        (Task<SetResult> set, Task<byte[]?> get) = (rig.Set("new"), rig.Get());
        Assert.False(set.IsCompleted || get.IsCompleted);
        rig.RunAll();
        Assert.Equal("new", Text(get));
    }

    [Fact]
    public void A_loop_of_calls_yields_even_on_a_thread_of_its_own()
    {
        int yields = 0;
        Thread thread = new(() => yields = Enumerable.Range(0, 1024).Count(static _ => ThreadPoolWorkQueue.Instance.ShouldYield()));
        thread.Start();
        thread.Join();
        Assert.InRange(yields, 1, 8);
    }

    [Fact]
    public async Task The_shard_does_not_see_the_callers_context()
    {
        await using Rig rig = new();
        AsyncLocal<string> ambient = new() { Value = "caller" };
        (string? Value, SynchronizationContext? Context, TaskScheduler Scheduler) seen = default;
        rig.Shard.Executing = () => seen = (ambient.Value, SynchronizationContext.Current, TaskScheduler.Current);
        TaskScheduler grain = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;

        await Task.Factory.StartNew(
            () =>
            {
                SynchronizationContext context = new();
                SynchronizationContext.SetSynchronizationContext(context);
                Assert.True(rig.Set("new").IsCompletedSuccessfully);
                Assert.Equal(("caller", context, grain), (ambient.Value, SynchronizationContext.Current, TaskScheduler.Current));
            },
            TestContext.Current.CancellationToken,
            TaskCreationOptions.None,
            grain);
        Assert.Equal((null, null, TaskScheduler.Default), seen);
    }

    [Fact]
    public async Task Queued_batches_execute_on_the_loop_that_takes_them()
    {
        Queue<Action> posted = new();
        await using Rig rig = new(isApplication: true) { Loop = posted };
        int batches = 0;
        rig.Shard.Executing = () => batches++;

        // The set is not the only operation, so it is queued.
        rig.Dispatcher.Capacity.Add(1, 0);
        Task<SetResult> set = rig.Set("new");
        rig.RunAll();
        Assert.Equal(0, batches);

        Assert.Single(posted)();
        Assert.Equal(1, batches);
        Assert.False(set.IsCompleted);
        rig.RunAll();
        Assert.True(set.IsCompletedSuccessfully);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_loop_leaves_a_reply_from_another_silo_to_the_queue_of_an_application(bool isApplication)
    {
        Assert.SkipUnless(Epoll.IsSupported, "Socket loops exist only on Linux.");
        await using Rig rig = new(isApplication: isApplication);
        rig.Hosts.Remove(rig.Shard.Host);
        Task<SetResult> set = rig.Set("new");
        TaskCompletionSource sent = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using SocketLoop loop = new(TimeSpan.Zero, sent.SetException);

        loop.TryPost(() =>
        {
            rig.Work.RunShort();
            sent.SetResult();
        });
        await sent.Task.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);

        Assert.Equal(1, rig.GrainCalls);
        Assert.Equal(isApplication ? 1 : 0, rig.Dispatcher.Capacity.Used.Operations);
        rig.RunAll();
        Assert.True(set.IsCompletedSuccessfully);
    }

    private static T Done<T>(Task<T> call)
    {
        Assert.True(call.IsCompleted);
        return call.GetAwaiter().GetResult();
    }

    private static string Text(Task<byte[]?> get) => Encoding.UTF8.GetString(Done(get)!);

    /// <summary>A client and the host of its only shard, in which the key "a" has the value "old".</summary>
    private sealed class Rig : IShardTransport, IClusterInfoSource, IWorkQueue, IAsyncDisposable
    {
        private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();

        public Rig(int replicas = 0, bool isApplication = false)
        {
            Shard = new HostRig(replicas: replicas);
            Hosts.Add(Shard.Host);
            ReadExecutor reads = new(
                Hosts,
                static () => (1, KeyspaceRouting.Initial),
                RoutingExtensions.ShardOf,
                new OperationMeter(_services.GetRequiredService<IMeterFactory>()),
                () => new Instant(Shard.NowMs, 1_700_000_000_000 + Shard.NowMs));
            LocalChannel local = new(new InProcessShards(Hosts, reads), this, tryPost: isApplication ? (_, work) => TryPost(work) : null);
            ShardRouter router = new(this, local: local);
            Dispatcher = new OperationDispatcher(new GridClientOptions(), router, this, new VirtualTime(), this, new Random(1));
            Keyspace = new GridClient(Dispatcher, new SimulatedCluster.FailingSerializer()).GetKeyspace("k");
            Task<SetResult> set = Set("old");
            RunAll();
            if (replicas > 0)
                Shard.Respond();
            RunAll();
            Assert.True(set.IsCompletedSuccessfully);
        }

        public HostRig Shard { get; }

        public LocalShards Hosts { get; } = new();

        public StepQueue Work { get; } = new();

        public OperationDispatcher Dispatcher { get; }

        public IKeyspace Keyspace { get; }

        public int GrainCalls { get; private set; }

        public bool IsYielding { get; set; }

        /// <summary>Takes the work for a socket loop, or is null if the silo has none.</summary>
        public Queue<Action>? Loop { get; init; }

        public Task<SetResult> Set(string value) => Keyspace.SetAsync("a"u8, Encoding.UTF8.GetBytes(value)).AsTask();

        public Task<byte[]?> Get() => Keyspace.GetAsync("a"u8).AsTask();

        public void RunAll()
        {
            Work.RunAll();
            Shard.Turns.RunAll();
            Work.RunAll();
        }

        public bool TryPost(Action work)
        {
            Loop?.Enqueue(work);
            return Loop is not null;
        }

        public async ValueTask DisposeAsync()
        {
            await Dispatcher.DisposeAsync();
            await _services.DisposeAsync();
            Shard.Dispose();
        }

        ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() => new(new ClusterInfo(1, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "rig"));

        ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
        {
            GrainCalls++;
            GrainCall call = new();
            Shard.Host.Submit(call, request);
            return new(call.Reply!);
        }

        void IWorkQueue.Queue(IThreadPoolWorkItem work) => Work.Queue(work);

        void IWorkQueue.QueueShort(IThreadPoolWorkItem work) => Work.QueueShort(work);

        bool IWorkQueue.ShouldYield() => IsYielding;
    }

    private sealed class GrainCall : ReplyToken
    {
        public PooledBuffer? Reply { get; private set; }

        protected override void Answer(PooledBuffer reply) => Reply = reply;
    }
}
