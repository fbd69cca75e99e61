using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Silo.Requests;
using Grid.Tests.Client;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests the limits on the requests and messages that wait for the network.</summary>
public sealed class CarrierBacklogTests
{
    private readonly VirtualTime _time = new();
    private readonly StepQueue _work = new();

    [Theory]
    [InlineData(RequestHeader.Length, CarrierBacklog.MaxRequests)]
    [InlineData(1 << 20, 256)]
    public void A_full_backlog_fails_further_requests(int bytes, int capacity)
    {
        CarrierBacklog backlog = new(_time, _work);
        PooledBuffer request = Request(timeoutMs: 1000);
        request.Write(new byte[bytes - request.Length]);
        Task[] replies = [.. Enumerable.Range(0, capacity + 1).Select(_ => Add(backlog, request))];
        _work.RunAll();
        Assert.IsType<RequestLostException>(replies[^1].Exception?.InnerException);
        Assert.Equal(capacity, backlog.TakeAll().Count);
    }

    [Fact]
    public void A_forwarded_batch_is_dropped_after_its_timeout()
    {
        CarrierBacklog backlog = new(_time, _work);
        Task expired = Add(backlog, Request(timeoutMs: 2000));
        Task waiting = Add(backlog, Request(timeoutMs: 5000));
        _time.AdvanceTo(_time.NowMs + 3000);
        Assert.Single(backlog.TakeAll());
        _work.RunAll();
        Assert.NotNull(expired.Exception);
        Assert.False(waiting.IsCompleted);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_message_is_in_transit_until_the_silo_reads_it_or_the_connection_closes(bool isRead)
    {
        (DuplexPipe clientEnd, DuplexPipe siloEnd) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        RequestConnection connection = new(clientEnd, _work, _time);
        connection.Start();
        MessagesInTransit messages = new(_time);
        MessagesInTransit.Key key = MessagesInTransit.KeyOf("a", 1, new byte[10_000])!.Value;
        Task tracking = messages.TrackAsync(key, connection.WhenReceivedAsync());
        _work.RunAll();
        Assert.True(messages.Contains(key));
        Assert.False(messages.Contains(key with { Silo = "b" }));

        if (isRead)
            _ = new ScriptedSilo(siloEnd, _work, static (_, _, _) => { }).RunAsync();
        else
            connection.Close(new IOException("reset"));
        _work.RunAll();
        await tracking.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        Assert.False(messages.Contains(key));
    }

    private static Task<PooledBuffer> Add(CarrierBacklog backlog, PooledBuffer request)
    {
        ReplyTask reply = new();
        backlog.Add(new QueuedRequest(FrameKind.Batch, Shard: 0, request, reply));
        return reply.Task;
    }

    private static PooledBuffer Request(int timeoutMs)
    {
        PooledBuffer request = PooledBuffer.Rent(RequestHeader.Length);
        new RequestHeader(0, 1, 1, 1, 1, timeoutMs, WriteDurability.Replicated, false).Write(request);
        return request;
    }
}
