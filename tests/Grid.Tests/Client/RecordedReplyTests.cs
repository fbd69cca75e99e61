using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Runs a real client with many callers against a real primary whose replies are lost.</summary>
public sealed class RecordedReplyTests : IShardTransport
{
    private const int Callers = 200;
    private const int LargeBytes = 3000;

    private readonly SimulatedCluster _scheduler = new(1, shards: 1);
    private readonly PrimaryRig _primary = new(new PrimaryOptions { Replicas = 0, MaxSessionReplyBytes = LargeBytes / 2 });
    private int _replies, _heldBack;
    private long _maxRecordedBytes;

    [Fact]
    public void Every_caller_receives_its_element_although_other_replies_exceed_the_limit()
    {
        GridClientOptions options = new() { BatchOperationsMin = 1, BatchOperationsMax = 4, Timeout = TimeSpan.FromMinutes(1) };
        OperationDispatcher dispatcher = new(options, new ShardRouter(this), _scheduler, _scheduler.Time, _scheduler, new Random(1));
        IKeyspace keyspace = new GridClient(dispatcher, new SimulatedCluster.FailingSerializer()).GetKeyspace("k");
        string[] elements = [.. Enumerable.Range(0, Callers).Select(static i => $"{i}".PadRight(i % 4 == 1 ? LargeBytes : 0))];
        _scheduler.Get(keyspace.GetList<string>("queue").PushManyAsync(elements));

        Task<GridValue<string>>[] pops = [.. elements.Select(_ => keyspace.GetList<string>("queue").PopAsync().AsTask())];
        _scheduler.Run(30_000);
        Assert.All(pops, static pop => Assert.True(pop.IsCompletedSuccessfully, pop.Exception?.ToString() ?? "not completed"));
        Assert.Equal(elements, pops.Select(static pop => pop.Result.Value));
        Assert.True(_heldBack > 0);
        Assert.InRange(_maxRecordedBytes, LargeBytes, 5 * LargeBytes);
    }

    /// <summary>Executes a request at once, and loses every third reply with results.</summary>
    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
    {
        Ticket ticket = new() { Bytes = new() };
        _primary.Core.Execute(ticket, request, _primary.Now);
        _maxRecordedBytes = Math.Max(_maxRecordedBytes, _primary.Copy.Sessions.ReplyBytes);
        return ReplyAsync(ticket.Bytes.Task);
    }

    private async ValueTask<PooledBuffer> ReplyAsync(Task<byte[]> executed)
    {
        byte[] bytes = await executed.ConfigureAwait(false);
        TaskCompletionSource arrived = new();
        _scheduler.After(1, arrived.SetResult);
        await arrived.Task.ConfigureAwait(false);
        _heldBack += ReplyHeader.ReadStatus(bytes) == BatchStatus.Overloaded ? 1 : 0;
        if (ReplyHeader.ReadStatus(bytes) == BatchStatus.Ok && ++_replies % 3 == 0)
            throw new IOException("The reply was lost.");
        PooledBuffer reply = PooledBuffer.Rent(bytes.Length);
        reply.Write(bytes);
        return reply.HandOver();
    }
}
