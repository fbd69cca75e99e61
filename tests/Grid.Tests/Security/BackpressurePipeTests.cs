using System.IO.Pipelines;
using Grid.Security;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Checks that the silo stops reading from a client that does not read its replies, and eventually disconnects it.</summary>
public sealed class BackpressurePipeTests
{
    private readonly Pipe _toSilo = new();
    private readonly Pipe _toClient = new(new PipeOptions(pauseWriterThreshold: 1000, resumeWriterThreshold: 500, useSynchronizationContext: false));
    private readonly VirtualTime _time = new();
    private readonly BackpressurePipe _silo;
    private readonly TaskCompletionSource _stuck = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public BackpressurePipeTests() => _silo = new BackpressurePipe(new Duplex(_toSilo.Reader, _toClient.Writer), _time, _stuck.SetResult);

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Nothing_is_taken_from_a_client_that_does_not_take_its_replies()
    {
        await _toSilo.Writer.WriteAsync(new byte[10], Ending);
        _silo.Input.AdvanceTo((await _silo.Input.ReadAsync(Ending)).Buffer.End);
        Task<FlushResult> first = _silo.Output.WriteAsync(new byte[999], Ending).AsTask();
        Assert.True(first.IsCompleted);
        await _toSilo.Writer.WriteAsync(new byte[10], Ending);
        _silo.Input.AdvanceTo((await _silo.Input.ReadAsync(Ending)).Buffer.End);

        Task<FlushResult> reply = _silo.Output.WriteAsync(new byte[10], Ending).AsTask();
        await _toSilo.Writer.WriteAsync(new byte[10], Ending);
        Task<ReadResult> next = _silo.Input.ReadAsync(Ending).AsTask();
        Assert.False(reply.IsCompleted || next.IsCompleted);

        _toClient.Reader.AdvanceTo((await _toClient.Reader.ReadAsync(Ending)).Buffer.End);
        await reply;
        Assert.Equal(10, (await next).Buffer.Length);
        Assert.False(_stuck.Task.IsCompleted);
    }

    [Fact]
    public async Task One_that_takes_none_for_too_long_is_sent_away()
    {
        _silo.Output.GetMemory(BackpressurePipe.BytesPerSecondMin);
        _silo.Output.Advance(BackpressurePipe.BytesPerSecondMin);
        Task<FlushResult> reply = _silo.Output.FlushAsync(Ending).AsTask();
        long over = _time.NowMs + (long)BackpressurePipe.StallTimeout.TotalMilliseconds + 1000;
        _time.AdvanceTo(over - 1);
        Assert.False(_stuck.Task.IsCompleted);
        _time.AdvanceTo(over);
        await _stuck.Task.WaitAsync(Ending);

        // Simulate a closed connection.
        await _toClient.Reader.CompleteAsync();
        Assert.True((await reply).IsCompleted);
    }

    /// <summary>A stopping silo must not wait for such a client.</summary>
    [Fact]
    public async Task Canceling_a_read_does_not_wait_for_the_client()
    {
        Task<FlushResult> reply = _silo.Output.WriteAsync(new byte[2000], Ending).AsTask();
        Task<ReadResult> next = _silo.Input.ReadAsync(Ending).AsTask();
        _silo.Input.CancelPendingRead();
        Assert.True((await next).IsCanceled);
        Assert.False(reply.IsCompleted);
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
