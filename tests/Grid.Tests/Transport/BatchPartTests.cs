using Grid.Formats.Buffers;
using Grid.Tests.Client;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Large batches on a connection, whose parts the test acknowledges.</summary>
public sealed class BatchPartTests
{
    private const int Window = 16;

    private readonly VirtualTime _time = new();
    private readonly StepQueue _work = new();
    private readonly Queue<(int Id, byte[] Payload)> _received = new();
    private readonly PartAssembler _assembler = new();
    private readonly ScriptedSilo _silo;
    private readonly RequestConnection _connection;

    public BatchPartTests()
    {
        (DuplexPipe clientEnd, DuplexPipe siloEnd) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        _silo = new ScriptedSilo(siloEnd, _work, (_, id, request) => _received.Enqueue((id, request.ToArray())));
        _ = _silo.RunAsync();
        _connection = new RequestConnection(clientEnd, _work, _time);
        _connection.Start();
    }

    [Fact]
    public void Large_batches_arrive_intact()
    {
        byte[][] batches = [new byte[Frame.LargeBatchBytes], new byte[(3 << 20) + 1], new byte[200_000]];
        Array.ForEach(batches, new Random(1).NextBytes);
        Task<PooledBuffer>[] replies = Array.ConvertAll(batches, batch => Send(batch));
        while (_received.TryDequeue(out (int Id, byte[] Payload) part))
        {
            _silo.Answer(part.Id, _assembler.Add(part.Payload) ?? Frame.Copy([]));
            _work.RunAll();
        }

        Assert.All(replies, (reply, i) => Assert.True(reply.IsCompletedSuccessfully && reply.Result.Span.SequenceEqual(batches[i])));
    }

    [Fact]
    public void A_part_has_the_length_of_its_batch_and_the_last_one_has_nothing_else()
    {
        _ = Send(new byte[Frame.LargeBatchBytes]);
        Assert.Equal([65_540, 65_540, 4], _received.Select(static part => part.Payload.Length));
        Assert.All(_received, static part => Assert.Equal("00000200", Convert.ToHexString(part.Payload, 0, 4)));
    }

    [Fact]
    public void A_small_batch_of_another_shard_waits_for_one_window_and_a_close_fails_the_large_one()
    {
        Task<PooledBuffer> large = Send(new byte[4 << 20]);
        Task<PooledBuffer> behind = Send([6]);
        _ = Send([7], shard: 1);
        Assert.Equal(Window + 1, _received.Count);
        Assert.Equal([7], _received.Last().Payload);

        _connection.Close(new IOException("reset"));
        _work.RunAll();
        Assert.IsType<IOException>(large.Exception?.InnerException);
        Assert.IsType<IOException>(behind.Exception?.InnerException);
    }

    [Theory]
    [InlineData(-1, 10)]
    [InlineData(PartAssembler.MaxBatchBytes + 1, 10)]
    [InlineData(Frame.LargeBatchBytes, 0)]
    [InlineData(Frame.LargeBatchBytes, Frame.LargeBatchBytes + 1)]
    public void A_part_that_does_not_fit_its_length_is_rejected(int length, int bytes) =>
        Assert.Throws<InvalidDataException>(() => _assembler.Add([.. BitConverter.GetBytes(length), .. new byte[bytes]]));

    private Task<PooledBuffer> Send(byte[] batch, int shard = 0)
    {
        ReplyTask reply = new();
        Assert.True(_connection.TrySend(shard, Frame.Copy(batch), reply, inline: false));
        _work.RunAll();
        return reply.Task;
    }
}
